// Puts the simulator's requests and answers into words. It records those of the files in Rust's debug notation.

const TOKEN = /\s*(b?"(?:\\.|[^"\\])*"?|[\w.-]+|\S)/y;
const CLOSERS = new Map([["{", "}"], ["(", ")"], ["[", "]"]]);
const DEPTH_MAX = 20;
const LEVELS = new Map([["ReadCommitted", "READ COMMITTED"], ["RepeatableRead", "REPEATABLE READ"], ["Serializable", "SERIALIZABLE"]]);
const FORMS = new Map([["Request", "a request"], ["Connection", "requests on a connection of its own"]]);

const lowerWords = (name) => name.replace(/(?<=[a-z])(?=[A-Z])|_/g, " ").toLowerCase();
const nameIn = (f) => `${f.name} in ${f.parent}`;

// The words for a type, from the words for its fields. A field without a name has its position.
const PHRASES = new Map(Object.entries({
  Ino: (f) => `inode ${f[0]}`,
  Slot: (f) => `n${f[0]}`,
  Some: (f) => f[0],
  Ok: (f) => f[0],
  Err: (f) => f[0],
  Ask: (f) => f[0],
  AskToCache: (f) => f[0],
  Cacheable: (f) => f[0],
  Change: (f) => f.change,
  Lookup: (f) => `look up ${nameIn(f)}`,
  Create: (f) => `create the ${f.kind} ${nameIn(f)}`,
  CreateUnnamed: (f) => `create a file without a name in ${f.parent}`,
  Name: (f) => `name ${f.ino} ${nameIn(f)}`,
  Link: (f) => `link ${f.ino} as ${nameIn(f)}`,
  Unlink: (f) => `remove ${nameIn(f)}`,
  RemoveDirectory: (f) => `remove the directory ${nameIn(f)}`,
  Rename: (f) => `rename ${f.from} to ${f.to}`,
  Open: (f) => `open ${f.ino}`,
  Close: (f) => `close ${f.ino}`,
  Write: (f) => (f.at === "none" ? `append to ${f.ino}` : `write to ${f.ino} at byte ${f.at}`),
  WriteAfter: (f) => `write to ${f.ino} at byte ${f.at}, if it has at least ${f.size_min} bytes`,
  Seek: (f) => `find the next ${f.hole === "true" ? "hole" : "data"} in ${f.ino} from byte ${f.at}`,
  Offset: (f) => `byte ${f[0]}`,
  Hint: (f) => `tell the other nodes: ${f[0]}`,
  Locks: (f) => (f.ino ? `list the locks on ${f.ino}` : `locks ${f[0]}`),
  SetAttr: (f) => (f.ino ? `change the attributes of ${f.ino}` : "attributes"),
  SetXattr: (f) => `set the attribute ${f.name} of ${f.ino}`,
  Attr: (f) => f[0] ?? (f.kind ? `${f.kind} of ${f.size} bytes, ${f.ino}` : `get the attributes of ${f.ino}`),
  Entry: (f) => f.name,
  List: (f) => (f.ino ? `list ${f.ino}` : `names ${f[0]}`),
  Parts: (f) => (f.ino ? `read ${f.ino} from byte ${f.at}` : `the content of a file of ${f[0]} bytes`),
  Fetch: () => "fetch a file's content from the other nodes",
  Lock: (f) => (f.ino ? `take ${f.lock} on ${f.ino}` : `${f.exclusive === "true" ? "an exclusive" : "a shared"} lock of ${f.slot}`),
  Unlock: (f) => `release ${f.lock} on ${f.ino}`,
}));

// Reads the value that begins at `from`, and returns its words and its end. A text that was cut short ends all its values.
function readValue(text, from, depth = 0) {
  let end = from;
  const peek = () => ((TOKEN.lastIndex = end), TOKEN.exec(text)?.[1]);
  const take = () => {
    const token = peek();
    end = token === undefined ? text.length : TOKEN.lastIndex;
    return token ?? "";
  };

  const name = CLOSERS.has(peek()) ? "" : take();
  if (depth === DEPTH_MAX || !CLOSERS.has(peek())) return { end, words: /^[A-Z]/.test(name) ? lowerWords(name) : name.replace(/^b"/, '"') };

  const closer = CLOSERS.get(take());
  const fields = [];
  while (end < text.length && peek() !== closer) {
    const key = closer === "}" ? take() : fields.length;
    if (peek() === ":") take();
    const value = readValue(text, end, depth + 1);
    fields.push([key, value.words]);
    end = value.end;
    if (peek() === ",") take();
  }
  const isWhole = take() === closer;

  const phrase = isWhole ? PHRASES.get(name)?.(Object.fromEntries(fields)) : undefined;
  const given = fields.filter(([key, words]) => typeof key === "number" || words !== "none");
  const listed = given.map(([key, words]) => (typeof key === "number" || key === "ino" ? words : `${lowerWords(key)} ${words}`)).join(", ");
  return { end, words: phrase ?? (name ? `${lowerWords(name)}: ${listed}` : `(${listed})`) };
}

// Replaces each value in debug notation within a text.
function plain(text) {
  const [form, ...rest] = text.split(", ");
  if (FORMS.has(form)) return [FORMS.get(form), ...rest].join(", ");
  if (/^([A-Z][a-z]+)+$/.test(text)) return lowerWords(text);

  const start = /\b([A-Z][a-z]+)+( \{ |\()/g;
  let words = "";
  let done = 0;
  for (let found; (found = start.exec(text)); start.lastIndex = done) {
    const value = readValue(text, found.index);
    words += text.slice(done, found.index) + value.words;
    done = value.end;
  }
  return (words + text.slice(done)).replace(/(?<= at )\w+$/, (level) => LEVELS.get(level) ?? level);
}

// A run as the part of an address after `#`: `run=` and its JSON, in zlib's format and then in base64 for URLs.
// `seed=`, `lesson=`, `lab=` and `challenge=` name a beginning, and `tour=` a step of the tour.
// `file=` has the token of `plait play FILE`.

const CHARS_MAX = 200000;
export const BYTES_MAX = 1 << 20;
const TOO_LONG = "this link is too long: it may have 200,000 characters, and hold 1 MiB. Pass the run on as a plan.";
const DAMAGED = "this link is damaged. Perhaps a mail program has cut it off or changed it. Ask for it again, or for the run as a plan.";
const FINGERPRINT_CHARS = 16;

/** The version of Plait that runs the nodes, once their host has told it. */
export const release = { version: "" };

/** @param {Moment | null} moment @returns {string | undefined} */
export const shortFingerprint = (moment) => moment?.fingerprint.slice(0, FINGERPRINT_CHARS);

/** @param {Place} place @returns {Promise<string>} */
export async function encode(place) {
  const text = new Blob([JSON.stringify({ ...place, version: release.version })]);
  const bytes = new Uint8Array(await new Response(text.stream().pipeThrough(new CompressionStream("deflate"))).arrayBuffer());
  const hash = `#run=${btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")}`;
  if (hash.length > CHARS_MAX || text.size > BYTES_MAX) throw new Error(TOO_LONG);
  return hash;
}

/** Returns null as soon as the text is too long. @param {string} packed @returns {Promise<string | null>} */
async function unpack(packed) {
  const bytes = Uint8Array.from(atob(packed.replaceAll("-", "+").replaceAll("_", "/")), (letter) => letter.charCodeAt(0));
  // A small slice can't grow into much before it is counted.
  const slices = new ReadableStream({ start(stream) {
    for (let at = 0; at < bytes.length; at += 1024) stream.enqueue(bytes.slice(at, at + 1024));
    stream.close();
  } });
  const reader = slices.pipeThrough(new DecompressionStream("deflate")).pipeThrough(new TextDecoderStream()).getReader();
  for (let text = ""; text.length <= BYTES_MAX;) {
    const { done, value } = await reader.read();
    if (done) return text;
    text += value;
  }
  return null;
}

/** @param {string} token @returns {Promise<Run>} */
async function openedFile(token) {
  const answer = await fetch(`api/file/${encodeURIComponent(token)}`);
  if (!answer.ok) throw new Error("this address works only while its plait play FILE runs. Open the address that the command prints now, and pass a scenario on with Copy link.");
  return answer.json();
}

/** The host checks the run's content. @param {string} hash @returns {Promise<Place>} */
export async function decode(hash) {
  if (hash.length > CHARS_MAX) throw new Error(TOO_LONG);
  const { run, seed = "0", lab, challenge, lesson, tour, file, ...unknown } = Object.fromEntries(new URLSearchParams(hash.slice(1) || "lesson=1"));
  if (Object.keys(unknown).length || !/^\d{1,15}$/.test(seed) || ![lesson, tour].every((number) => /^[1-9]\d*$/.test(number ?? "1"))) throw new Error(DAMAGED);
  if (file) return { run: await openedFile(file) };
  if (lesson) return { run: { setup: { seed: 0 }, actions: [] }, lesson: Number(lesson) };
  if (tour) return { run: { setup: { seed: 0 }, actions: [] }, tourStep: Number(tour) };
  if (run === undefined) return { run: { setup: { seed: Number(seed), lab, challenge }, actions: [] } };
  const place = await unpack(run).then((text) => (text === null ? TOO_LONG : JSON.parse(text))).catch(() => null);
  if (place === TOO_LONG) throw new Error(TOO_LONG);
  if (!place?.run?.setup || !Array.isArray(place.run.actions) || !Number.isSafeInteger(place.at ?? 0) || place.at < 0) throw new Error(DAMAGED);
  const { version, fingerprint, view } = place;
  if (![version, fingerprint, view].every((text) => text === undefined || (typeof text === "string" && text.length <= 64))) throw new Error(DAMAGED);
  return { run: place.run, at: place.at, version, fingerprint, view };
}

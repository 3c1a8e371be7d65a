"""Uses the mounts of a running cluster as ordinary programs do, and compares the results with those of a local disk.

Usage: mounts.py PLAIT [CASE...]. The environment selects the cluster. Without a case, all of them run.
"""

import errno
import fcntl
import json
import mmap
import os
import socket
import sqlite3
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

PLAIT = sys.argv[1]
MIB = 1 << 20
WAIT_MAX = 60
CASES = []
THREADS = ThreadPoolExecutor(8)


def case(function):
    CASES.append(function)
    return function


def plait(*words):
    ran = subprocess.run([PLAIT, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert ran.returncode == 0, (words, ran.stdout, ran.stderr)
    return ran.stdout


def ask(*words):
    return json.loads(plait(*words, "--json"))


FILES = ask("env")["variables"]["PLAIT_FILES"]


def path(node, name):
    return f"{FILES}/n{node}/var/{name}"


def create(node, name, flags=0):
    return os.open(path(node, name), os.O_RDWR | os.O_CREAT | flags, 0o644)


def read(node, name):
    with open(path(node, name), "rb") as file:
        return file.read()


def write(node, name, content):
    with open(path(node, name), "wb") as file:
        file.write(content)


def error_of(function, *arguments):
    """Calls a function, and returns its error number, or 0."""
    try:
        function(*arguments)
        return 0
    except OSError as error:
        return error.errno


def until(what, holds):
    deadline = time.monotonic() + WAIT_MAX
    while not holds():
        assert time.monotonic() < deadline, what
        time.sleep(0.02)


def cut_off(node):
    others = ",".join(f"n{other}" for other in (1, 2, 3) if other != node)
    plait("cut", f"n{node}|{others}")
    until("the node notices the cut", lambda: error_of(os.stat, path(node, "none")) == errno.ENOTCONN)


def heal():
    plait("heal")
    plait("wait", "--for", "ready", "--timeout", "60s")


def locks(name):
    return ask("files", "locks", f"var/{name}")["locks"]


def used():
    return ask("files", "df")["bytes"]


def free_removed():
    """Waits until the removed files that nobody has open are freed: they go before one that is removed now."""
    write(1, "freed", os.urandom(2 * MIB))
    full = used()
    os.unlink(path(1, "freed"))
    until("removed files are freed", lambda: used() <= full - 2 * MIB)


def lock_range(file, byte, command=fcntl.F_OFD_SETLK):
    fcntl.fcntl(file, command, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, byte, 1, 0))


def python(code, *arguments):
    """Starts a process with pipes for its input and output."""
    command = [sys.executable, "-uc", "import fcntl, os, sys\n" + code, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


@case
def a_cut_fails_only_the_writer_and_keeps_no_lock_of_a_dead_process():
    writer, reader = create(1, "cut"), create(1, "cut")
    os.write(writer, b"AAAA")
    os.fsync(writer)
    holder = python("fcntl.flock(os.open(sys.argv[1], os.O_CREAT), fcntl.LOCK_EX); print(); input()", path(1, "held"))
    holder.stdout.readline()
    cut_off(1)
    os.write(writer, b"BBBB")
    assert error_of(os.fsync, reader) == 0, "it has written nothing"
    holder.kill()
    holder.wait()
    heal()
    assert read(1, "cut") == b"AAAA"
    os.close(reader)
    assert error_of(os.close, os.dup(writer)) != 0
    assert error_of(os.fsync, writer) != 0, "a duplicate's close does not take the error away"
    os.close(writer)
    until("the lock ends with its holder", lambda: not locks("held"))


@case
def scattered_writes_reach_other_nodes_without_a_close():
    plait("slow", "n1-n2", "--delay", "5ms")
    plait("slow", "n1-n3", "--delay", "5ms")
    file = create(1, "scattered")
    for piece in range(1000):
        os.pwrite(file, b"x" * 100, piece * 200)
    assert read(2, "scattered").count(b"x") >= 100 * (1000 - 66), "at most 66 writes are only in memory"
    until("all writes arrive", lambda: read(2, "scattered").count(b"x") == 100 * 1000)
    os.close(file)
    heal()


@case
def a_reader_of_a_growing_file_gets_a_prefix():
    def follow(file, size):
        got = b""
        while len(got) < size:
            got += os.read(file, 4 * MIB)
        return got

    for number, size in enumerate([MIB + 1000] * 6 + [5 * MIB + 70_000]):
        content = os.urandom(size).replace(b"\0", b"x")
        reader = create(2, f"growing-{number}")
        followed = THREADS.submit(follow, reader, size)
        write(1, f"growing-{number}", content)
        assert followed.result(WAIT_MAX) == content
        os.close(reader)


@case
def an_open_descriptor_sends_and_copies_the_new_content():
    def send(file):
        out, into = os.pipe()
        os.sendfile(into, file, 0, 100)
        os.close(into)
        with open(out, "rb") as sent:
            return sent.read()

    write(1, "sent", b"old")
    file, copy = create(2, "sent"), create(2, "copy")
    assert send(file) == b"old"
    for content in [b"NEW-and-longer", b"short", b"equal", b"the longest one of all"]:
        write(1, "sent", content)
        assert os.copy_file_range(file, copy, 100, 0, 0) == len(content)
        until("sendfile has the new content", lambda: send(file) == content)
    os.close(file)
    os.close(copy)


@case
def a_mapping_follows_a_file_that_was_renamed_over_another():
    write(1, "a", b"aaa")
    write(1, "b", b"bbb")
    with open(path(1, "b"), "rb") as file, mmap.mmap(file.fileno(), 3, prot=mmap.PROT_READ) as mapped:
        assert mapped[:] == b"bbb"
        os.rename(path(2, "b"), path(2, "a"))
        os.stat(path(1, "a"))
        with open(path(2, "a"), "r+b") as new:
            new.write(b"new")
        until("the mapping is renewed", lambda: mapped[:] == b"new")


@case
def sqlite_in_wal_mode_keeps_the_commits_of_all_nodes():
    first = sqlite3.connect(path(1, "wal.db"), isolation_level=None)
    assert first.execute("PRAGMA journal_mode = WAL").fetchone() == ("wal",)
    first.execute("CREATE TABLE orders (buyer)")
    code = f"""import sqlite3
db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout={WAIT_MAX})
for line in sys.stdin:
    db.execute("INSERT INTO orders VALUES (1)")
    print(db.execute("SELECT COUNT(*) FROM orders").fetchone()[0])"""
    buyers = [python(code, path(node, "wal.db")) for node in (1, 2, 3)]
    for count, buyer in enumerate(buyers * 2, 1):
        print(file=buyer.stdin, flush=True)
        assert int(buyer.stdout.readline()) == count
    list(THREADS.map(lambda buyer: buyer.communicate("\n" * 5), buyers))
    assert first.execute("SELECT COUNT(*) FROM orders").fetchone() == (21,)
    assert first.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    first.close()


@case
def mappings_on_three_nodes_are_one_memory():
    # The processes pass a counter around without any lock. Meanwhile each changes its own byte in pages all over the file.
    code = """import mmap, random
me, memory = int(sys.argv[2]), mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
counts = dict.fromkeys(range(me, len(memory), 1 << 18), 0)
places = list(counts)
while memory[0] < 6:
    if memory[0] % 3 + 1 == me:
        memory[0] += 1
    at = random.choice(places)
    assert memory[at] == counts[at]
    memory[at] = counts[at] = (counts[at] + 1) % 256
print(sum(counts.values()))"""
    write(1, "memory", bytes(2 * MIB))
    players = [python(code, path(node, "memory"), str(node)) for node in (1, 2, 3)]
    sums = [int(player.communicate(timeout=WAIT_MAX)[0]) for player in players]
    content = read(2, "memory")
    assert [sum(content[node :: 1 << 18]) for node in (1, 2, 3)] == sums
    until("the last turn ends with its descriptor", lambda: not locks("memory"))


@case
def a_mapping_of_a_silent_node_overwrites_nothing():
    write(1, "fenced", bytes(4096))
    code = """import mmap
memory = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
memory[0] = 1
print()
input()
try:
    memory.flush()
except OSError as error:
    print(error.errno)"""
    silent = python(code, path(1, "fenced"))
    silent.stdout.readline()
    cut_off(1)
    with open(path(2, "fenced"), "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[1] = 2
    heal()
    assert int(silent.communicate("\n")[0]) in (errno.EIO, errno.ENOTCONN)
    assert read(3, "fenced")[:2] == b"\0\2"


@case
def a_lock_of_an_open_file_ends_with_it():
    takes = [lambda file: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB), lambda file: lock_range(file, 0)]
    for take in takes:
        for number in range(30):
            file = create(1 + number % 3, "closed")
            take(file)
            if number == 0:
                other = create(2, "closed")
                os.close(os.dup(file))
                assert error_of(take, other) == errno.EAGAIN, "a duplicate's close keeps the lock"
                os.close(other)
            os.close(file)


@case
def flock_converts_in_turns_and_ignores_fcntl():
    def convert(file):
        fcntl.flock(file, fcntl.LOCK_EX)
        os.close(file)

    files = [create(node, "converted") for node in (1, 2)]
    ranged = create(3, "converted")
    lock_range(ranged, 0)
    for file in files:
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    for converted in [THREADS.submit(convert, file) for file in files]:
        converted.result(WAIT_MAX)
    os.close(ranged)


@case
def exactly_one_request_of_a_cycle_gets_edeadlk():
    code = """
own, wanted = (os.open(name, os.O_RDWR | os.O_CREAT) for name in sys.argv[1:])
fcntl.lockf(own, fcntl.LOCK_EX); print(); input()
try: fcntl.lockf(wanted, fcntl.LOCK_EX); print(0)
except OSError as error: print(error.errno)
"""
    for nodes in [(1, 1), (1, 2), (1, 2, 3)]:
        names = [[path(node, f"cycle-{(at + step) % len(nodes)}") for step in (0, 1)] for at, node in enumerate(nodes)]
        processes = [python(code, *pair) for pair in names]
        for process in processes:
            process.stdout.readline()
        results = [THREADS.submit(process.communicate, "\n", WAIT_MAX) for process in processes]
        found = sorted(int(result.result()[0]) for result in results)
        assert found == [0] * (len(nodes) - 1) + [errno.EDEADLK], (nodes, found)


@case
def a_waiter_gets_a_signal_and_outlasts_a_snapshot():
    holder, file = create(1, "awaited"), create(3, "awaited")
    fcntl.flock(holder, fcntl.LOCK_EX)
    assert subprocess.run(["flock", "-w", "0.2", path(2, "awaited"), "true"], timeout=WAIT_MAX).returncode == 1
    waiter = THREADS.submit(error_of, fcntl.flock, file, fcntl.LOCK_EX)
    assert not wait([waiter], 0.3).done
    cut_off(3)
    os.close(holder)
    for number in range(150):
        write(1, "filler", os.urandom(60_000))
    heal()
    assert waiter.result(WAIT_MAX) == 0 and [lock["node"] for lock in locks("awaited")] == ["n3"]
    os.close(file)


@case
def three_nodes_create_and_remove_one_name():
    def repeat(node):
        for _ in range(60):
            file = create(node, "contended", os.O_TRUNC if node == 1 else 0)
            os.write(file, b"x")
            os.close(file)
            assert error_of(os.unlink, path(node, "contended")) in (0, errno.ENOENT)

    for repeated in [THREADS.submit(repeat, node) for node in (1, 2, 3)]:
        repeated.result(WAIT_MAX)


@case
def the_offset_after_an_append_is_the_end_of_the_file():
    one, two = (create(node, "appended", os.O_APPEND) for node in (1, 2))
    for number, file in enumerate([one, two, one, two]):
        os.write(file, b"0123456789")
        assert os.lseek(file, 0, os.SEEK_CUR) == 10 * (number + 1)
    os.close(one)
    os.close(two)


@case
def times_return_after_a_wrong_clock():
    os.mkdir(path(1, "timed"))
    plait("clock", "n1", "+1h")
    write(1, "timed/file", b"a")
    assert os.stat(path(2, "timed/file")).st_mtime > time.time() + 3000
    heal()
    with open(path(2, "timed/file"), "ab") as file:
        file.write(b"b")
    write(2, "timed/other", b"")
    for found in [os.stat(path(3, name)) for name in ("timed/file", "timed")]:
        assert max(abs(at - time.time()) for at in (found.st_mtime, found.st_ctime)) < WAIT_MAX


@case
def a_file_without_a_name_can_get_one():
    os.mkdir(path(1, "unnamed"))
    directory = os.open(path(1, "unnamed"), os.O_DIRECTORY)
    file = os.open(path(1, "unnamed"), os.O_TMPFILE | os.O_RDWR, 0o600)
    os.write(file, b"text")
    assert os.listdir(path(2, "unnamed")) == [] and os.fstat(file).st_nlink == 0
    os.link(f"/proc/self/fd/{file}", "named", dst_dir_fd=directory, follow_symlinks=True)
    os.close(file)
    os.close(directory)
    assert read(2, "unnamed/named") == b"text" and os.stat(path(3, "unnamed/named")).st_nlink == 1


@case
def an_open_file_outlasts_a_pause_of_its_node():
    write(1, "paused", b"content")
    # A child of this process would wait for the paused node when it closes its copy of the descriptor.
    code = """
file = os.open(sys.argv[1], os.O_RDWR); fcntl.flock(file, fcntl.LOCK_EX); print(); input()
print(os.pread(file, 10, 0).decode())
try: os.write(file, b"x"); os.fsync(file)
except OSError as error: print(error.errno)
"""
    holder = python(code, path(2, "paused"))
    holder.stdout.readline()
    plait("pause", "n2")
    until("the leader ends the node's locks", lambda: not locks("paused"))
    plait("resume", "n2")
    heal()
    # The first change makes the node catch up. The second is ordered after what the node proposes at that time.
    os.mkdir(path(2, "resumed"))
    os.rmdir(path(2, "resumed"))
    os.unlink(path(1, "paused"))
    free_removed()
    assert holder.communicate("\n", WAIT_MAX)[0].split() == ["content", str(errno.EIO)], "only its lock is lost"


@case
def a_stopped_node_takes_no_writes():
    plait("stop", "n2")
    for name in ["var/log", "pub/media", "other"]:
        assert error_of(os.makedirs, f"{FILES}/n2/{name}") == errno.ENOTDIR
    plait("start", "n2")
    heal()
    os.makedirs(path(2, "log"))


class Upload:
    """A call of `Files.Write` in HTTP/2 frames, so that it can end in every way that the protocol has."""

    DATA, HEADERS, RESET, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8

    def __init__(self, name, first=b"", timeout=None):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(f"{os.environ['PLAIT_HOME']}/{os.environ['PLAIT_NAME']}/run/n1.admin")
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.frame(self.SETTINGS, 0, b"", stream=0)
        # The node opens its windows with its settings and with an update that follows them.
        while self.receive() != self.WINDOW_UPDATE:
            pass
        self.frame(self.SETTINGS, 1, b"", stream=0)
        fields = {":method": "POST", ":scheme": "http", ":authority": "node", ":path": "/plait.files.v1.Files/Write"}
        fields |= {"content-type": "application/grpc", "te": "trailers"} | ({"grpc-timeout": timeout} if timeout else {})
        text = lambda text: bytes([len(text)]) + text.encode()
        self.frame(self.HEADERS, 4, b"".join(b"\0" + text(key) + text(value) for key, value in fields.items()))
        self.message(b"\x0a" + text(f"var/{name}") + first)
        for _ in range(70):
            self.message(b"\x22\x80\x7d" + os.urandom(16_000))

    def frame(self, kind, flags, payload, stream=1):
        self.socket.sendall(len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload)

    def receive(self):
        """Reads a frame, and returns its kind."""
        head = self.socket.recv(9, socket.MSG_WAITALL)
        self.socket.recv(int.from_bytes(head[:3], "big"), socket.MSG_WAITALL)
        return head[3]

    def message(self, message):
        self.frame(self.DATA, 0, struct.pack(">BI", 0, len(message)) + message)

    def end(self):
        self.frame(self.DATA, 1, b"")

    def reset(self, code):
        self.frame(self.RESET, 0, struct.pack(">I", code))


@case
def only_a_complete_upload_replaces_a_file():
    marks_last, last, no_error, cancel = b"\x28\x01", b"\x30\x01", 0, 8
    os.mkdir(path(1, "uploads"))
    write(1, "uploads/file", b"old")
    free_removed()
    before = used()
    ends = [({}, lambda upload: upload.reset(cancel)), ({}, lambda upload: upload.reset(no_error))]
    ends += [({}, lambda upload: upload.socket.close()), ({"first": marks_last}, Upload.end)]
    uploads = [(Upload("uploads/file", **how), end) for how, end in ends]
    until("the uploads are under way", lambda: used() == before + len(ends) * MIB)
    late = Upload("uploads/file", timeout="500m")
    for upload, end in uploads:
        end(upload)
    failing = subprocess.run([PLAIT, "files", "put", "/proc/self/mem", "var/uploads/file"], capture_output=True)
    assert failing.returncode != 0 and b"can't read" in failing.stderr, failing
    until("their contents are freed", lambda: used() == before)
    late.socket.close()
    assert os.listdir(path(2, "uploads")) == ["file"] and read(2, "uploads/file") == b"old"
    for name, first, final in [("plain", b"", b""), ("marked", marks_last, last)]:
        upload = Upload(f"uploads/{name}", first)
        upload.message(final)
        upload.end()
        until("a complete upload arrives", lambda: os.path.exists(path(2, f"uploads/{name}")))
        assert len(read(2, f"uploads/{name}")) == 70 * 16_000


@case
def cat_waits_for_a_slow_reader():
    content = os.urandom(MIB) * 24
    write(1, "large", content)
    cat = subprocess.Popen([PLAIT, "files", "cat", "var/large"], stdout=subprocess.PIPE)
    first = cat.stdout.read(10)
    # This is longer than a ping between nodes may take.
    assert not wait([THREADS.submit(cat.wait)], 5).done
    assert first + cat.stdout.read() == content and cat.wait() == 0


for function in CASES:
    if function.__name__ in sys.argv[2:] or not sys.argv[2:]:
        began = time.monotonic()
        print(function.__name__, end=" ", flush=True)
        function()
        print(f"{time.monotonic() - began:.1f} s", flush=True)

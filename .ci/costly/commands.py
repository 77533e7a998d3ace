"""The costliest case of each Redis command.

A case is a line of words, after the letters of the large keys that it needs. `;` separates the commands of a pipeline.

- `$S` is a string of 32 MiB, and `$L` a list of a million elements. `$H`, `$E`, `$Z` and `$X` are a hash, set, sorted set and
  stream that one command can just read or combine. `$h`, `$e` and `$z` have a few long elements. `$D` is deleted afterwards.
- `#n` is the case's size, at first about a million. `#big` has 32 bytes for each of that, and `#code` one.
  `#glob` is slow on long names.
- `a,b...` repeats its words until the request has that many, with `%` counting up. `a,b...5` repeats them five times.
"""

import concurrent.futures
import contextlib
import dataclasses
import functools
import socket
import time
from collections.abc import Callable, Iterator

COUNT = 1_000_000
TOO_LARGE = r"-TOOLARGE|-OVERLOADED|-TIMEOUT|-ERR.*(too (many|large|long)|at most|was stopped)|closed|4(13|14|29|31)"
ILLEGAL = r"-(WRONGTYPE|CROSSSLOT|NOGROUP|NOSCRIPT|ERR (wrong number|syntax|unknown|value is|invalid|Error compiling))"
MARK = b"the end of the case"

SCRIPTS = [
    "while true do redis.pcall('SMEMBERS', KEYS[1]) end",
    "local t = {} for i = 1, 100 do t[i] = ('a'):rep(2^19) .. i end while true do table.sort(t) end",
    "while true do cjson.decode('[' .. ('[],'):rep(1300000) .. '1]') end",
    "local t = {} for i = 1, 700000 do t[i] = {} end return t",
    "while true do string.find(('a'):rep(20000), '(.*):(.*):(.*)') end",
    "while true do string.gsub(('a'):rep(2^20), '.', '%0%0') end",
]

TABLE = """
: ACL CAT #big | AUTH #big | HELLO 3 AUTH #big #big | CLIENT SETNAME #big | CLIENT TRACKING ON BCAST PREFIX,p%...
: CLIENT LIST ID %... | COMMAND INFO get... | COMMAND DOCS get... | COMMAND GETKEYS MGET k%... | COMMAND LIST FILTERBY PATTERN #glob
: CONFIG GET *a*b*c*d%... | INFO all... | ECHO #big | PING #big | QUIT | RESET | SELECT 1 | TIME | SESSION JOIN #big
: SCRIPT LOAD #code | SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db... | EVAL return(#ARGV) 0 %...
: MULTI;SET,$D,v;...;DISCARD | MULTI;INCR,$D;...;EXEC | WATCH {t}%... | WATCH {t}%...;UNWATCH | RESOLVE $D #big #big | SIBLINGS $D
: CL.THROTTLE,k%,9,1,1;... | PUBLISH t #big | SPUBLISH t #big | PUBSUB NUMSUB t%... | PUBSUB CHANNELS #glob
: SUBSCRIBE t%... | SSUBSCRIBE t%... | PSUBSCRIBE *t%... | UNSUBSCRIBE t%... | SUNSUBSCRIBE t%... | PUNSUBSCRIBE t%...
: BLPOP {t}%... 0.1 | BRPOP {t}%... 0.1 | BZPOPMIN {t}%... 0.1 | BZPOPMAX {t}%... 0.1 | XREAD BLOCK 100 STREAMS {t}%...500000 0...500000
: SET $D #big | SETNX $D #big | SETEX $D 99 #big | PSETEX $D 99999 #big | SET,$D,#big;...5
: RPUSH $D %... | LPUSH $D %... | SADD $D %... | HSET $D %,v... | HMSET $D %,v... | ZADD $D %,m%... | XADD $D * f%,v...
: RPUSH $D #big | SADD $D #big | HSETNX $D f #big | ZINCRBY $D 1 #big
S: GET $S | GET,$S;...50 | GETEX $S EX 9999 | GETRANGE $S 0 -1 | STRLEN $S | GETBIT $S 9 | BITCOUNT,$S;...10 | BITPOS,$S,0;...10
S: SETBIT,$S,%,1;...30 | SETRANGE,$S,%,x;...10 | APPEND,$S,;...10 | GETSET $S #big | GETDEL $S | COPY $S $D | RENAME $S $D
S: RENAMENX $S $D | MGET $S... | EXISTS $S... | TOUCH $S... | TYPE,$S;...100 | OBJECT ENCODING $S | MEMORY USAGE $S
S: EXPIRE,$S,9999%;...10 | PEXPIRE $S 9999999 | EXPIREAT $S 9999999999 | PEXPIREAT $S 9999999999999 | PERSIST $S
S: TTL,$S;...100 | PTTL $S | EXPIRETIME $S | PEXPIRETIME $S
S!: INCR,$S;...10 | DECR $S | INCRBY $S 1 | DECRBY $S 1 | INCRBYFLOAT,$S,1;...10
L: LRANGE $L 0 #n | LRANGE,$L,0,99999;...200 | LLEN $L | LINDEX $L 500000 | LPOS $L none | LPOS $L v COUNT #n | LSET $L 500000 #big
L: LINSERT $L BEFORE none v | LREM $L #n v | LTRIM $L #n -1 | LPOP $L #n | RPOP $L #n | LMPOP 1 $L LEFT COUNT #n | COPY $L $D
L: BLMPOP 1 1 $L LEFT COUNT #n | LPUSHX $L %... | RPUSHX $L %... | LMOVE,$L,$D,LEFT,LEFT;...1000 | RPOPLPUSH $L $D
L: BLMOVE $L $D LEFT LEFT 1 | BRPOPLPUSH $L $D 1 | RENAME $L $D | DEL $L
H: HGETALL $H | HKEYS $H | HVALS $H | HLEN $H | HGET $H 7 | HEXISTS $H 7 | HSTRLEN $H 7 | HMGET $H %... | HRANDFIELD $H -#n WITHVALUES
H: HRANDFIELD $H #n | HSCAN $H 0 COUNT #n | HINCRBY $H #big 1 | HINCRBYFLOAT $H 7 1e300 | HDEL $H %... | MEMORY USAGE $H SAMPLES 0
E: SMEMBERS $E | SCARD $E | SISMEMBER $E #big | SMISMEMBER $E %... | SRANDMEMBER $E #n | SRANDMEMBER $E -#n | SSCAN $E 0 COUNT #n
E: SUNION $E | SUNION $E...300 | SINTER $E $E | SINTER $E... | SDIFF $E $E | SDIFF $E {t}%... | SINTERCARD 2 $E $E LIMIT #n
E: SUNIONSTORE $D $E | SINTERSTORE $D $E $E | SDIFFSTORE $D $E {t}none | SMOVE $E $D 7 | SPOP $E #n | SREM $E %... | UNLINK $E
Z: ZRANGE $Z 0 #n WITHSCORES | ZREVRANGE $Z 0 #n WITHSCORES | ZRANGEBYSCORE $Z 0 #n WITHSCORES | ZREVRANGEBYSCORE $Z #n 0
Z: ZRANGEBYLEX $Z - + LIMIT 0 #n | ZREVRANGEBYLEX $Z + - LIMIT 0 #n | ZCOUNT $Z -inf +inf | ZLEXCOUNT $Z - + | ZCARD $Z | ZSCORE $Z 7
Z: ZRANK $Z 7 | ZREVRANK $Z 7 | ZMSCORE $Z %... | ZRANDMEMBER $Z #n WITHSCORES | ZRANDMEMBER $Z -#n WITHSCORES | ZSCAN $Z 0 COUNT #n
Z: ZUNION 1 $Z WITHSCORES | ZUNION 300 $Z...300 | ZINTER 2 $Z $Z WITHSCORES | ZDIFF 1 $Z WITHSCORES | ZINTERCARD 2 $Z $Z LIMIT #n
Z: ZUNIONSTORE $D 2 $Z $Z | ZINTERSTORE $D 2 $Z $Z | ZDIFFSTORE $D 1 $Z | ZRANGESTORE $D $Z 0 #n | ZADD $Z -%,%...
Z: ZPOPMIN $Z #n | ZPOPMAX $Z #n | ZMPOP 1 $Z MIN COUNT #n | BZMPOP 1 1 $Z MAX COUNT #n | ZREM $Z %... | ZREMRANGEBYRANK $Z 9 #n
Z: ZREMRANGEBYSCORE $Z 9 #n | ZREMRANGEBYLEX $Z [0 [5
X: XRANGE $X - + COUNT #n | XREVRANGE $X + - COUNT #n | XLEN $X | XREAD COUNT #n STREAMS $X 0 | XREAD STREAMS $X...300 0...300
X: XGROUP CREATE $X g 0;XREADGROUP GROUP g c COUNT #n STREAMS $X > | XREADGROUP,GROUP,g,c%,COUNT,2000,STREAMS,$X,>;...200
X: XPENDING $X g - + #n | XPENDING $X g | XINFO CONSUMERS $X g | XINFO STREAM $X | XAUTOCLAIM $X g d 0 0 COUNT #n | XCLAIM $X g e 0 1-%...
X: XACK $X g 1-%... | XGROUP DELCONSUMER $X g d | XGROUP DESTROY $X g | XSETID $X 9-9 | XDEL $X 1-%... | XTRIM $X MAXLEN 9
hez: HSCAN $h 0 MATCH #glob | SSCAN $e 0 MATCH #glob | ZSCAN $z 0 MATCH #glob | SUNION $e... | SRANDMEMBER $e -#n | HMGET $h #long...60
K: KEYS * | KEYS #glob | SCAN 0 COUNT #n | SCAN 0 COUNT #n MATCH #glob | DBSIZE | RANDOMKEY | MGET k%... | MGET {t}%... | EXISTS k%...
K: MSET {t}%,v... | MSET k%,v... | MSETNX {t}new%,v... | DEL {t}%... | UNLINK k%... | FLUSHDB | FLUSHALL
"""


@dataclasses.dataclass
class Case:
    name: str
    # Sets up the case at a size, and returns what runs it.
    prepare: Callable[[int], Callable[[], str]]
    count: int = 1
    illegal: str = ILLEGAL
    has_many: bool = False


def frame(words: list[bytes]) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%s\r\n" % (len(it), it) for it in words])


def expand(line: str, count: int) -> bytes:
    """The requests of a case."""

    def word(text: str) -> bytes:
        special = {"#big": lambda: b"\xff" * (33 * count), "#glob": lambda: b"*%sb" % (b"?" * (count // 33))}
        if text == "#code":
            return b"f()" * (count // 3)
        if text in special:
            return special[text]()
        return text.replace("#long", "a" * 999_999).replace("#n", str(count)).replace("$", "{t}").encode()

    def repeated(text: str, times: str, spacing: int) -> Iterator[list[bytes]]:
        parts = [word(it) for it in text.split(",")]
        for at in range(1, int(times or count // len(parts) // spacing) + 1):
            yield [it.replace(b"%", b"%d" % at) for it in parts]

    pieces, requests = line.split(";"), []
    for piece, after in zip(pieces, [*pieces[1:], ""], strict=True):
        if after.startswith("..."):
            requests += [frame(it) for it in repeated(piece, after[3:], 3)]
        elif not piece.startswith("..."):
            words = []
            for text, dots, times in (it.partition("...") for it in piece.split(" ")):
                words += [it for some in repeated(text, times, 1) for it in some] if dots else [word(text)]
            requests.append(frame(words))
    return b"".join(requests)


class Store:
    """The first node's Redis port, and the large keys."""

    def __init__(self, port: int) -> None:
        self.port, self.sizes = port, dict[str, str]()

    def connect(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.port), 120)

    def send(self, requests: bytes, kept: int = 200) -> str:
        """Reads all replies, and returns how they begin."""
        head = tail = b""
        with self.connect() as connection, concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(connection.sendall, requests + frame([b"PING", MARK]))
            with contextlib.suppress(ConnectionError):
                while MARK not in tail and (piece := connection.recv(1 << 20)):
                    head, tail = head + piece[: kept - len(head)], tail[-len(MARK) :] + piece[-99:]
        return head.decode(errors="replace") or "closed"

    def ask(self, line: str, count: int = COUNT) -> str:
        return self.send(expand(line, count)).split("\r\n")[0]

    def names(self) -> set[str]:
        return set(self.send(expand("COMMAND LIST", 1), 1 << 20).split("\r\n")[2:-3:2])

    def make(self, letter: str) -> None:
        """Makes a large key, unless it is as it was made."""
        size, parts = FIXTURES[letter]
        if self.sizes.get(letter) != self.ask(size):
            self.insist(expand(f"DEL ${letter}", 1))
            for requests in parts():
                self.insist(requests)
            self.sizes[letter] = self.ask(size)

    def insist(self, requests: bytes) -> None:
        for _ in range(100):
            if not (answer := self.send(requests)).startswith("-"):
                return
            time.sleep(0.3)
        raise SystemExit(f"cannot make a large key: {answer}")

    def prepare(self, letters: str, line: str, count: int) -> Callable[[], str]:
        for letter in ["D", *(it for it in self.sizes if it not in letters)]:
            self.insist(expand(f"DEL ${letter}", 1))
            self.sizes.pop(letter, None)
        for letter in letters:
            self.make(letter)
        return functools.partial(self.send, expand(line, count))


def batches(head: str, element: Callable[[int], list[bytes]], total: int = COUNT) -> Callable[[], Iterator[bytes]]:
    words, size = head.replace("$", "{t}").encode().split(), 5_000
    return lambda: (frame(words + [it for at in range(low, low + size) for it in element(at)]) for low in range(0, total, size))


def long_ones(line: str) -> Callable[[], Iterator[bytes]]:
    return lambda: (expand(line.replace("%", str(at)), 1) for at in range(8))


def entries() -> Iterator[bytes]:
    for low in range(1, 160_000, 20_000):
        yield b"".join([b"XADD {t}X 1-%d f v\r\n" % at for at in range(low, low + 20_000)])


def keys() -> Iterator[bytes]:
    yield from batches("MSET", lambda at: [b"{t}%d" % at, b"v"], COUNT // 2)()
    yield from (frame([b"SET", b"%d" % at + b"a" * 60_000, b"v"]) for at in range(100))


FIXTURES: dict[str, tuple[str, Callable[[], Iterator[bytes]]]] = {
    "S": ("STRLEN $S", lambda: iter([expand("SET $S #big", COUNT)])),
    "L": ("LLEN $L", batches("RPUSH $L", lambda _: [b"v"])),
    "H": ("HLEN $H", batches("HSET $H", lambda at: [b"%d" % at, b"1"], 280_000)),
    "E": ("SCARD $E", batches("SADD $E", lambda at: [b"%d" % at], 165_000)),
    "Z": ("ZCARD $Z", batches("ZADD $Z", lambda at: [b"%d.1" % at, b"%07d" % at], 160_000)),
    "X": ("XLEN $X", entries),
    "h": ("HLEN $h", long_ones("HSET $h %#long v")),
    "e": ("SCARD $e", long_ones("SADD $e %#long")),
    "z": ("ZCARD $z", long_ones("ZADD $z 1 %#long")),
    "K": ("EXISTS {t}7", keys),
}


def lines() -> Iterator[tuple[str, str]]:
    for row in TABLE.strip().splitlines():
        letters, some = row.split(": ", 1)
        yield from ((letters, it) for it in some.split(" | "))


def covered() -> set[str]:
    pieces = (piece.replace(",", " ").split(" ")[0].lower() for _, line in lines() for piece in line.split(";"))
    return {*pieces, "eval_ro", "evalsha", "evalsha_ro"}


def cases(store: Store) -> Iterator[Case]:
    for letters, line in lines():
        count = COUNT if any(it in line + " " for it in ("#n", "#big", "#glob", "... ", "...;")) else 1
        yield Case(
            line,
            functools.partial(store.prepare, letters.strip("!"), line),
            count,
            "$^" if "!" in letters else ILLEGAL,
            ";..." in line,
        )

    def script(command: str, text: str, _: int) -> Callable[[], str]:
        store.prepare("e", "PING", 1)
        digest = store.send(frame([b"SCRIPT", b"LOAD", text.encode()])).split("\r\n")[1]
        return functools.partial(
            store.send, frame([it.encode() for it in (command, digest if "SHA" in command else text, "1", "{t}e")])
        )

    for at, text in enumerate(SCRIPTS):
        command = ["EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO"][at % 4]
        yield Case(f"{command} {text}", functools.partial(script, command, text))

    def crowd(letters: str, line: str, clients: int, size: int, then: str, _: int) -> Callable[[], str]:
        """Many clients send a line, and read nothing."""
        store.prepare(letters, "PING", 1)
        requests = expand(line, size)

        def run() -> str:
            with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(50) as pool:
                connections = [stack.enter_context(store.connect()) for _ in range(clients)]
                concurrent.futures.wait([pool.submit(it.sendall, requests) for it in connections])
                time.sleep(1)
                answer = store.ask(then, size)
                time.sleep(2)
            return answer

        return run

    transactions = [f"MULTI;INCR,k{at};PUBLISH,{'a' * 8_000},m;...3;EXEC" for at in range(200)]
    for crowded in [
        ("S", "GET $S", 200, 1, "PING"),
        ("S", "GETRANGE $S 0 #n", 200, 10 << 20, "PING"),
        ("S", "SETBIT $S 7 1", 100, 1, "PING"),
        ("E", "SMEMBERS $E", 100, 1, "PING"),
        ("", "SET $D #big", 200, 300_000, "PING"),
        ("", "MGET k%...", 50, 500_000, "PING"),
        ("", "SUBSCRIBE t", 400, 120_000, "PUBLISH,t,#big;...20"),
        ("", "PSUBSCRIBE *a*a*a*b%...", 20, 1_000, "PUBLISH," + "a" * 8_000 + ",m;...100"),
        ("", "PSUBSCRIBE *" + "?" * 900 + "b", 1, 1, "PUBLISH," + "a" * 8_000 + ",m;...300"),
        ("", "PSUBSCRIBE *" + "?" * 900 + "b", 1, 1, "MULTI;PUBLISH," + "a" * 8_000 + ",m;...300;EXEC"),
        ("", "PSUBSCRIBE *" + "?" * 900 + "c", 1, 1, ";".join(transactions)),
    ]:
        yield Case(f"{crowded[2]} clients: {crowded[1]}", functools.partial(crowd, *crowded), has_many=True)

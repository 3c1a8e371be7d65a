# redis-py sends the kinds of commands that Magento's cache and session code sends. BASE is the cluster's first port.
import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

sentinel = redis.Sentinel([("127.0.0.1", BASE + 70 + n) for n in (1, 2, 3)], password="plait", decode_responses=True)
patient = {"retry": Retry(ConstantBackoff(0.05), 400), "retry_on_error": [redis.ConnectionError]}
sessions, cache = (sentinel.master_for("mymaster", db=db, **patient) for db in (0, 1))
replica = sentinel.slave_for("mymaster", db=1)
assert cache.role()[0] == "master" and replica.role()[0] == "slave"
assert cache.config_get("maxmemory") == {"maxmemory": str(1 << 30)}

# An entry is a hash, and each tag is a set of ids. The scripts use keys that they do not declare.
save = cache.script_load("""
    redis.call('HMSET', 'zc:k:' .. ARGV[1], 'd', ARGV[2], 't', table.concat(KEYS, ','))
    redis.call('EXPIRE', 'zc:k:' .. ARGV[1], 7200)
    for _, tag in ipairs(KEYS) do redis.call('SADD', 'zc:ti:' .. tag, ARGV[1]) end""")
clean = cache.script_load("""
    local ids = redis.call('SUNION', unpack(ARGV))
    for at, id in ipairs(ids) do ids[at] = 'zc:k:' .. id end
    return redis.call('UNLINK', unpack(ids))""")
with cache.pipeline() as transaction:
    for n in range(6000):
        transaction.evalsha(save, 2, "all", f"group{n % 6}", n, f"page {n}")
    transaction.execute()
assert cache.wait(1, 0) >= 1
assert replica.hmget("zc:k:7", "d", "t") == ["page 7", "all,group1"]
assert len(set(cache.sscan_iter("zc:ti:group1", count=100))) == len(cache.sinter("zc:ti:all", "zc:ti:group1")) == 1000

# The lock of a session is a counter. It survives a change of the primary, and so do the scripts.
assert sessions.hincrby("sess_1", "lock") == 1
assert sessions.set("lock", "token", nx=True, ex=600)
news = sentinel.sentinels[0].pubsub()
news.psubscribe("*")
assert news.get_message(timeout=20)["type"] == "psubscribe"
sessions.execute_command("FAILOVER")
assert news.get_message(timeout=20)["channel"] == b"+switch-master"
assert sessions.hincrby("sess_1", "lock") == 2
assert not sessions.set("lock", "other", nx=True, ex=600)
assert cache.evalsha(clean, 0, *(f"zc:ti:group{n}" for n in range(5))) == 5000
assert len(cache.keys("zc:k:*")) == 1000
assert cache.eval("return #redis.call('SCAN', 0, 'MATCH', 'zc:ti:*', 'COUNT', 5000)[2]", 0) == 7
assert cache.flushdb() and sessions.exists("sess_1")
print("all is well")

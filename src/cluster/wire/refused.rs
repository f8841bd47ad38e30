//! The commands of Redis that are refused by name, each with the reason.

use super::error::CommandError;

/// Returns the error for a command that is not supported. It contains the name only if Redis has
/// such a command, since any other word may be a secret.
pub(super) fn error_of(given: &[u8]) -> CommandError {
    for (reason, names) in REFUSED {
        let mut names = names.split_ascii_whitespace();
        if let Some(name) = names.find(|name| given.eq_ignore_ascii_case(name.as_bytes())) {
            return CommandError::Unsupported(name, reason);
        }
    }
    CommandError::Unknown
}

const REFUSED: [(&str, &str); 7] = [
    (
        "the values of this cache are strings",
        "bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop \
         bzpopmax bzpopmin geoadd geodist geohash geopos georadius georadiusbymember geosearch \
         geosearchstore getbit hdel hexists hexpire hget hgetall hincrby hincrbyfloat hkeys hlen \
         hmget hmset hpersist hpexpire hrandfield hscan hset hsetnx hstrlen httl hvals lindex \
         linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim pfadd pfcount \
         pfmerge rpop rpoplpush rpush rpushx sadd scard sdiff sdiffstore setbit sinter sintercard \
         sinterstore sismember smembers smismember smove sort sort_ro spop srandmember srem sscan \
         sunion sunionstore xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange \
         xread xreadgroup xrevrange xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter \
         zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange \
         zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank \
         zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion \
         zunionstore json.get json.set",
    ),
    (
        "this cache runs no scripts",
        "eval eval_ro evalsha evalsha_ro fcall fcall_ro function script",
    ),
    (
        "this cache has no channels",
        "psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe \
         unsubscribe",
    ),
    ("transactions have no conditions here", "unwatch watch"),
    ("the settings are those of tidecache-node --help", "acl config module"),
    (
        "this is a single server for Redis clients",
        "asking cluster failover psync readonly readwrite replconf replicaof role slaveof sync \
         wait waitaof",
    ),
    (
        "this cache does not support it",
        "bgrewriteaof bgsave copy debug dump expiretime getrange incrbyfloat lastsave latency lcs \
         lolwut memory migrate monitor move msetnx object pexpiretime randomkey rename renamenx \
         reset restore save setrange shutdown slowlog substr swapdb",
    ),
];

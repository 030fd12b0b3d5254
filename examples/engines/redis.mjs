/**
 * A storage engine that keeps an agent's rows in a dedicated Redis, local or remote:
 *
 *     npm install ioredis
 *     redis-server --port 6390 --appendonly yes --appendfsync always
 *     REDIS_URL=redis://127.0.0.1:6390 murmur agent --kv --storage ./redis.mjs
 *
 * The cost is memory: Redis holds all rows in RAM, and each key twice, because it has no ordered
 * map. With any other `appendfsync` setting, a power failure can lose writes that this node has
 * acknowledged.
 */
import { Redis } from 'ioredis'

/** Rows read per batch. A batch is split if its values exceed PAGE_BYTES. */
const PAGE_ROWS = 100
const PAGE_BYTES = 256 * 1024
/** A sorted set of all keys. */
const KEYS = 'murmur:keys'
/** A hash from key to value. */
const VALUES = 'murmur:values'

export default async function open() {
  const redis = new Redis(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379', { lazyConnect: true })
  /** @type {Error | undefined} */
  let lastError
  // Failed commands reject on their own, and ioredis reconnects in the background.
  redis.on('error', (error) => (lastError = error))
  try {
    await redis.connect()
  } catch (error) {
    redis.disconnect()
    // Prefer the underlying error: `connect` only reports that the connection is closed.
    throw lastError ?? error
  }

  /**
   * Reads the first keys of a span. `[` marks an inclusive bound and `(` an exclusive one.
   *
   * @type {(span: import('murmuration-cluster/storage').Span) => Promise<Buffer[]>}
   */
  const readKeyPage = ({ from, to }) => {
    const bounds = [rangeBound('[', from), to === null ? '+' : rangeBound('(', to)]
    return redis.callBuffer('ZRANGE', KEYS, ...bounds, 'BYLEX', 'LIMIT', 0, PAGE_ROWS)
  }

  /**
   * Splits keys into groups whose values total about PAGE_BYTES.
   *
   * @param {Buffer[]} keys
   */
  const groupBySize = async (keys) => {
    const pipeline = redis.pipeline()
    for (const key of keys) pipeline.hstrlen(VALUES, key)
    const sizes = (await pipeline.exec()) ?? []
    /** @type {Buffer[][]} */
    const all = []
    let remainingBytes = 0
    keys.forEach((key, i) => {
      if (remainingBytes <= 0) remainingBytes = all.push([]) && PAGE_BYTES
      all[all.length - 1].push(key)
      remainingBytes -= Number(sizes[i]?.[1])
    })
    return all
  }

  /** @param {readonly import('murmuration-cluster/storage').Change[]} changes */
  const write = async (changes) => {
    const batch = redis.multi()
    for (const { key, value } of changes)
      if (value === null) batch.zrem(KEYS, toBuffer(key)).hdel(VALUES, toBuffer(key))
      else batch.zadd(KEYS, 0, toBuffer(key)).hset(VALUES, toBuffer(key), toBuffer(value))
    for (const [error] of (await batch.exec()) ?? []) if (error) throw error
  }

  return {
    get: (key) => redis.hgetBuffer(VALUES, toBuffer(key)),
    write,

    async *scan({ from, to }) {
      for (let next = from; ;) {
        const keys = await readKeyPage({ from: next, to })
        if (keys.length === 0) return
        for (const group of await groupBySize(keys)) {
          const values = await redis.hmgetBuffer(VALUES, ...group)
          // Skip keys that were deleted after the page was read.
          yield group.flatMap((key, i) => (values[i] ? [{ key, value: values[i] }] : []))
        }
        // Continue from the smallest key after the last one.
        next = Buffer.concat([keys[keys.length - 1], Buffer.of(0)])
      }
    },

    async drop(span) {
      for (let keys = await readKeyPage(span); keys.length > 0; keys = await readKeyPage(span))
        await write(keys.map((key) => ({ key, value: null })))
    },

    close: () => redis.quit(),
  }
}

const toBuffer = (array) => Buffer.from(array.buffer, array.byteOffset, array.length)
const rangeBound = (sign, key) => Buffer.concat([Buffer.from(sign), key])

/**
 * A word store's view of the ring, from `GET /v1/ranges`: the write and read replicas of each word,
 * and the epoch from which requests for it are valid.
 */
import * as v from 'valibot'
import { formatToken, tokenOf } from 'murmuration-cluster'

export const Range = v.tuple([v.string(), v.string()])
export type Range = v.InferOutput<typeof Range>

const ServedRange = v.object({
  range: Range,
  /** While a range moves there are two replica sets, and a write needs a majority of each. */
  writes: v.array(v.array(v.string())),
  reads: v.array(v.string()),
  since: v.number(),
})
type ServedRange = v.InferOutput<typeof ServedRange>
const RangesResponse = v.object({ epoch: v.nullable(v.number()), served: v.array(ServedRange) })

/**
 * Why a request is rejected: this store's ring is outdated ('behind'), or the sender's is
 * ('stale').
 */
export type Rejection = 'behind' | 'stale'

/** Whether a token is in the range (left, right]. The range wraps around if left >= right. */
export function containsToken([left, right]: Range, token: bigint): boolean {
  const [from, to] = [BigInt(left), BigInt(right)]
  return from < to ? from < token && token <= to : from < token || token <= to
}

export const computeToken = (word: string): bigint => BigInt(formatToken(tokenOf(word)))

export class WordRing {
  epoch = 0
  private served: readonly ServedRange[] = []

  /** Fetches the ring from the agent, and adopts it only if its epoch is newer. */
  async refresh(api: string): Promise<void> {
    const response: unknown = await (await fetch(`${api}/v1/ranges?keyspace=words`)).json()
    if (!v.is(RangesResponse, response)) return
    const { epoch, served } = response
    if (epoch === null || epoch <= this.epoch) return
    this.epoch = epoch
    this.served = served
  }

  findRange(word: string): ServedRange | undefined {
    const token = computeToken(word)
    return this.served.find(({ range }) => containsToken(range, token))
  }

  /** The epoch fence: returns the reason to reject a request sent under `epoch`, if any. */
  checkEpoch(word: string, epoch: number): Rejection | undefined {
    if (epoch > this.epoch) return 'behind'
    return epoch < (this.findRange(word)?.since ?? Infinity) ? 'stale' : undefined
  }
}

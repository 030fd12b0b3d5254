/** The routes of a keyspace at one epoch, against which the test checks where rows are stored. */
import { assertDefined } from '../../../../base/assert.ts'
import type { RouteResponse } from '../../../../client/api/route-types.ts'
import { formatToken, tokenOf } from '../../../../ring/token.ts'
import type { TestNode } from './test-node.ts'

/** The tokens of a range. The range that wraps around the ring has one span for each end. */
export interface RouteSpan {
  readonly last: bigint
  readonly wrapsAround: boolean
  readonly reads: readonly TestNode[]
  /** The old and the new replicas while the range moves. */
  readonly writes: readonly (readonly TestNode[])[]
}

/** A key whose range is moving, and the role of each of its replicas. */
export interface MovingKey {
  readonly key: string
  /** The two replicas that are in both the old and the new set. */
  readonly staying: readonly [TestNode, TestNode]
  readonly source: TestNode
  readonly target: TestNode
}

export const computeToken = (key: string): bigint => BigInt(formatToken(tokenOf(key)))

export class TestRoutes {
  /** In the order of their tokens. */
  readonly spans: readonly RouteSpan[]

  constructor({ served = [] }: RouteResponse<'GET /v1/ranges'>, nodes: readonly TestNode[]) {
    const toNodes = (hostIds: readonly string[]): TestNode[] =>
      nodes.filter(({ hostId }) => hostIds.includes(hostId))
    this.spans = served
      .flatMap(({ range, reads, writes }) => {
        const last = BigInt(range[1])
        const wrapsAround = BigInt(range[0]) >= last
        const span = { last, wrapsAround, reads: toNodes(reads), writes: writes.map(toNodes) }
        return wrapsAround ? [span, { ...span, last: 2n ** 63n }] : [span]
      })
      .sort((a, b) => (a.last < b.last ? -1 : 1))
  }

  find(key: string): RouteSpan {
    const token = computeToken(key)
    const span = this.spans.find(({ last }) => token <= last)
    return assertDefined(span, 'a range for every token')
  }

  /** Returns the node that loses the key's range, unless the range stays. */
  findSource(key: string): TestNode | undefined {
    const [before = [], after = before] = this.find(key).writes
    return before.find((node) => !after.includes(node))
  }

  /** Returns those of the keys whose range is moving between two live nodes. */
  filterMoving(keys: Iterable<string>): MovingKey[] {
    return [...keys].flatMap((key): MovingKey[] => {
      const [before = [], after = []] = this.find(key).writes
      const [first, second] = before.filter((node) => after.includes(node))
      const source = this.findSource(key)
      const target = after.find((node) => !before.includes(node))
      if (!first || !second || !source || !target) return []
      return [{ key, staying: [first, second], source, target }]
    })
  }
}

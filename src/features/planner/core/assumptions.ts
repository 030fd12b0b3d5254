/** What a plan assumes where its input is silent. Every result lists the assumptions that it rests on. */
import { formatList } from '../../../base/text/format-list.ts'
import { formatBytes, formatCount } from '../../../base/text/quantity.ts'
import { withVerb } from '../../../reports/findings/definition.ts'

type PlainCode =
  | 'tokens.unknown'
  | 'tokens.allocated'
  | 'tokens.provisional'
  | 'weights.inferred'
  | 'replication.highest'
  | 'nodes.healthy'
  | 'voters.predicted'
  | 'changes.together'
  | 'exchanges.together'
  | 'streaming.verified'
type NodesCode =
  | 'nodes.joining'
  | 'nodes.changing'
  | 'nodes.down'
  | 'nodes.suspected'
  | 'owns.differs'

/** The codes and fields appear in the JSON of `murmur plan`. */
export type Assumption =
  | { readonly code: PlainCode }
  | { readonly code: NodesCode; readonly nodes: readonly string[] }
  | { readonly code: 'replication.assumed' | 'replication.inferred'; readonly replication: string }
  | { readonly code: 'keyspaces.changing'; readonly keyspaces: readonly string[] }
  | { readonly code: 'streaming.rate'; readonly bytesPerSecond: number }

export function assumeIf(condition: boolean, code: PlainCode): Assumption[] {
  return condition ? [{ code }] : []
}

/** Returns no assumption if there are no such nodes. */
export function assumeOfNodes(
  code: NodesCode,
  nodes: readonly { readonly name: string }[],
): Assumption[] {
  return nodes.length === 0 ? [] : [{ code, nodes: nodes.map(({ name }) => name) }]
}

/** Whether the plan's tokens are not those of any real ring. */
export function hasInventedTokens(assumptions: readonly Assumption[]): boolean {
  return assumptions.some(({ code }) => code.startsWith('tokens.'))
}

export function describeAssumption(assumption: Assumption): string {
  switch (assumption.code) {
    case 'tokens.unknown':
      return (
        'The input lists no tokens, so the plan uses newly allocated ones. Its ranges and shares ' +
        'are not those of the cluster. The output of nodetool ring has the real tokens.'
      )
    case 'tokens.allocated':
      return 'Nodes with a token count have newly allocated tokens. A real cluster has others.'
    case 'tokens.provisional':
      return 'The tokens are provisional. They change when the ring is bootstrapped.'
    case 'weights.inferred':
      return 'A node is meant to own data in proportion to its number of tokens.'
    case 'replication.assumed':
      return `The replication is ${assumption.replication}. Use --replication to change that.`
    case 'replication.inferred':
      return `The replication is ${assumption.replication}, which fits the column Owns. Use --replication to change that.`
    case 'owns.differs':
      return (
        `The column Owns does not apply: it gives other shares than this plan to ${formatCount(assumption.nodes.length, 'node')}. ` +
        'Check the replication, and that the table lists all nodes.'
      )
    case 'replication.highest':
      return 'The keyspaces differ in replication. Each datacenter has the highest factor of any.'
    case 'keyspaces.changing':
      return `The replication of ${formatList(assumption.keyspaces)} is changing. The plan uses the one from before.`
    case 'nodes.joining':
      return `${withVerb(assumption.nodes)} joining. The plan starts from the ring before that.`
    case 'nodes.changing':
      return `${withVerb(assumption.nodes)} leaving or moving. The plan starts from the ring before that.`
    case 'nodes.down':
      return `${withVerb(assumption.nodes)} down, but the plan lets every node stream.`
    case 'nodes.suspected':
      return `The suspicion of ${formatList(assumption.nodes)} is unfounded.`
    case 'nodes.healthy':
      return 'Every node that the input does not show as down is up and healthy.'
    case 'voters.predicted':
      return 'Ring changes and locks have the voters that a new cluster of these nodes would choose.'
    case 'changes.together':
      return 'The joins and decommissions wait together, as with batchWindow. One after another, they may move more data.'
    case 'exchanges.together':
      return (
        'The hosts are exchanged in one batch. With decommission --to, that takes more movements, and so longer, ' +
        'if a successor is in another rack than its old node, or if most lock voters or all nodes are exchanged.'
      )
    case 'streaming.rate':
      return `Data is spread evenly over the ring, and each node sends and receives up to ${formatBytes(assumption.bytesPerSecond)}/s.`
    case 'streaming.verified':
      return 'The nodes have the built-in store, so the rows that senders read to verify a copy count a quarter against that rate. Neither the CPU nor a disk is slower. Use --rate for another store.'
  }
}

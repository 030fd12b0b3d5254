/**
 * Defines `ring`, `endpoints` and `describering`, which show ownership as the contacted agent sees
 * it.
 */
import { Option, type Command } from 'commander'
import type { CommandContext } from '../command-context.ts'
import { defineQueryCommand } from '../query-options.ts'
import type { EndpointOptions, RangeOptions } from './queries.ts'

const loadQueries = () => import('./queries.ts')

export const KEYSPACE_HELP = 'show effective ownership in this keyspace, counting all replicas'

export const OWNERSHIP_HELP = `Owns is the share of all keys of which a node has a replica, so the shares add up to the
replication factor. Without KEYSPACE it is what rebalancing evens out: it assumes the highest factor
of any keyspace in each datacenter, or 3 if there is none.`

/** The flag for the replication factor to assume if the keyspace does not exist. */
export function replicationOption(): Option {
  const description = 'replication factor to assume: 3 (per datacenter), dc1=3,dc2=2 or simple:3'
  return new Option('--replication <FACTOR>', description)
}

const REPLICATION_NOTES = `
For a KEYSPACE that does not exist yet, --replication sets the replication factor to assume: 3 (in
every datacenter, the default), dc1=3,dc2=2 (NetworkTopologyStrategy) or simple:3 (SimpleStrategy).
`

export function addRingCommands(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'ring', 'list the ring tokens and their owners')
    .argument('[keyspace]', KEYSPACE_HELP)
    .addOption(replicationOption())
    .option('-r, --resolve-ip', 'show node names instead of addresses')
    .option('-d, --draw', 'draw the ring, with its owners and the ranges that are moving')
    .option('-w, --watch', 'with --draw: follow changes, until Ctrl-C')
    .addHelpText('after', RING_NOTES)
    .action(async (keyspace: string | undefined, _: unknown, invoked: Command) =>
      (await loadQueries()).printRing(keyspace, invoked, context),
    )
  defineQueryCommand(program, 'endpoints', 'list the replicas of a key, primary first')
    .argument('<keyspace>', 'the keyspace of the key')
    .argument('<key>', 'the key, as text or with --hex as bytes')
    .addOption(replicationOption())
    .option('--hex', 'read the key as hexadecimal bytes')
    .addHelpText('after', ENDPOINTS_NOTES)
    .action(async (keyspace: string, key: string, options: EndpointOptions) =>
      (await loadQueries()).printEndpoints(keyspace, key, options, context),
    )
  defineQueryCommand(
    program,
    'describering',
    'list the token ranges of a keyspace and their replicas',
  )
    .argument('<keyspace>', 'the keyspace to describe')
    .addOption(replicationOption())
    .option('-r, --resolve-ip', 'show node names instead of addresses')
    .addHelpText('after', RANGES_NOTES)
    .action(async (keyspace: string, options: RangeOptions) =>
      (await loadQueries()).printRanges(keyspace, options, context),
    )
}

const RANGES_NOTES = `
Prints one line per range: its start token (exclusive), its end token (inclusive) and its replicas,
primary first, including those that are down. The first range wraps around the end of the ring.
${REPLICATION_NOTES}
Examples:
  murmur describering orders
  murmur describering orders -r --replication dc1=3
  murmur describering orders --json | jq -c '.ranges[] | [.range, .replicas]'
`

const RING_NOTES = `
The layout matches nodetool ring, with one line per token. In a narrow terminal the columns are
compacted.

With more than eight nodes, --draw names only those that are changing, down, fullest or emptiest,
and groups the others by rack or datacenter. Without KEYSPACE, it marks the moving ranges of the
keyspace of which most is moving.

${OWNERSHIP_HELP}
${REPLICATION_NOTES}
Examples:
  murmur ring
  murmur ring --draw --watch
  murmur ring orders --replication dc1=3 -r
  murmur ring --json | jq -r '.nodes[] | [.name, .ownership] | @tsv'
`

const ENDPOINTS_NOTES = `
Prints one line per replica: address, status (U up, D down, ? suspected) with state, name,
datacenter and rack. For addresses only, as from nodetool getendpoints, pipe to cut -d' ' -f1.
${REPLICATION_NOTES}
Examples:
  murmur endpoints orders user:17
  murmur endpoints orders user:17 --replication dc1=3,dc2=2
  murmur endpoints orders --hex 0001610000016200
  murmur endpoints orders user:17 --json | jq -r '.endpoints[0].address'
`

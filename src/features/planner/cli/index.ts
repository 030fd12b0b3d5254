/**
 * Defines `murmur plan`, which runs what-if analyses on a ring. The implementations are
 * imported lazily.
 */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { parseQuantity } from '../../../base/text/quantity.ts'
import { DEFAULT_RACK } from '../../../ring/member.ts'
import { DEFAULT_TOKENS } from '../../../ring/weight.ts'
import type { WhatIf } from '../../../ring/what-if.ts'
import { parseFactor } from '../../../ring/replication.ts'
import type { PlanChangeOptions, PlanFailureOptions, PlanOptions } from './plan-options.ts'
import { replicationOption } from '../../../cli/queries/ring-commands.ts'
import { apiOption, jsonOption } from '../../../cli/query-options.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'

const NOTES = `
The ring comes from an agent, or from --topology FILE (- for standard input). FILE is the output of
nodetool ring or status, murmur ring or murmur ring --json, a cassandra-topology.properties, or a
topology file like this. "tokens" may be a count. For SimpleStrategy, write "replication": 3.
  { "strategy": "NetworkTopologyStrategy", "replication": { "dc1": 3 },
    "nodes": [ { "name": "n1", "dc": "dc1", "rack": "r1", "tokens": ["-42"] } ] }

Examples:
  murmur plan ownership --topology ring.json
  murmur plan replicas --keyspace orders --json
  murmur plan failures --rack dc1/r2 --node n7
  murmur plan ownership --topology nodetool-ring.txt --replication dc1=3
  murmur plan change --topology ring.json --add n7:dc1:r2 --html out.html
  murmur plan change --topology ring.json --remove n3 --rebalance --data 2TiB --rate 50MiB/s
`

const CHANGE_NOTES = `
Consecutive --add and --remove are planned as one batch. Exchanges that name their successors with
murmur decommission --to can need more movements; docs/nodes.md says when.
`

export const commands: FeatureCommands = { groups: { Plan: [addPlanCommands] } }

function addPlanCommands(program: Command, context: CommandContext): void {
  const plan = program
    .command('plan')
    .description('analyze a ring and changes to it, without applying them')
    .addHelpText('after', NOTES)
  const reports = [
    ['replicas', 'list the replicas of every range', 'planReplicas'],
    ['ownership', 'show how much of the ring each node owns', 'planOwnership'],
  ] as const
  for (const [name, description, run] of reports)
    addPlanSubcommand(plan, name, description).action(async (options: PlanOptions) => {
      const actions = await import('./plan-actions.ts')
      await actions[run](options, context)
    })
  defineFailuresCommand(plan, context)
  defineChangeCommand(plan, context)
}

function defineFailuresCommand(plan: Command, context: CommandContext): void {
  const collect = (text: string, before: readonly string[] = []) => [...before, text]
  addPlanSubcommand(plan, 'failures', 'show what the loss of one node, rack or datacenter stops')
    .option('--node <NAME>', 'assume that this node is lost (repeatable)', collect)
    .option('--rack <[DC/]RACK>', 'assume that this rack is lost (repeatable)', collect)
    .action(async (options: PlanFailureOptions) => {
      const actions = await import('./plan-actions.ts')
      await actions.planFailures(options, context)
    })
}

function addPlanSubcommand(plan: Command, name: string, description: string): Command {
  const command = plan
    .command(name)
    .description(description)
    .addOption(
      new Option('--topology <FILE>', 'read the ring from a file').conflicts(['api', 'keyspace']),
    )
    .addOption(apiOption())
    .option('--keyspace <NAME>', "use this keyspace's replication")
    .addOption(replicationOption())
    .option(
      '--num-tokens <COUNT>',
      `tokens per node, where the source has no count (default: ${DEFAULT_TOKENS})`,
      parseTokenCount,
    )
    .addOption(jsonOption())
  if (name === 'replicas' || name === 'failures') return command
  return command
    .option('--svg <FILE>', 'write a drawing of the ring')
    .option('--html <FILE>', 'write a report with the drawing and all figures')
}

function defineChangeCommand(plan: Command, context: CommandContext): void {
  /** The changes in the order of their flags, which is the order in which they are applied. */
  const changes: WhatIf[] = []
  const command = addPlanSubcommand(
    plan,
    'change',
    'estimate how much data a change would move, and how long that takes',
  )
  const addChange = (flags: string, description: string, parse: (text: string) => WhatIf): void => {
    const collect = (text: string, before: readonly WhatIf[] = []) => [...before, parse(text)]
    const option = new Option(flags, description).argParser(collect)
    command
      .addOption(option)
      .on(`option:${option.name()}`, (text: string) => changes.push(parse(text)))
  }
  addChange('--add <NAME:DC:RACK[:WEIGHT]>', 'add a node', parseAdd)
  addChange('--remove <NAME>', 'remove a node', (name) => ({ kind: 'remove', name }))
  addChange('--replace <OLD=NEW>', "give a node's tokens to a new node", parseReplace)
  addChange('--rf <[DC=]FACTOR>', 'change the replication factor', parseReplication)
  addChange('--rack <NAME=RACK>', 'move a node to another rack', parseRack)
  command
    .option('--rebalance', 'rebalance the ring after the other changes')
    .option(
      '--tokens <COUNT>',
      'tokens per added node (default: like its peers, by weight)',
      parseTokenCount,
    )
    .option('--data <SIZE>', 'size of the data before replication, such as 2TiB', parseSize)
    .option(
      '--rate <SIZE>',
      "bytes that each node sends or receives per second (default: the agents' default limit, of which the built-in store spends a fifth on verification)",
      parseRate,
    )
    .option('--write <FILE>', 'write the resulting topology')
    .addHelpText('after', CHANGE_NOTES)
    .action(async (options: PlanChangeOptions & { rebalance?: true }) => {
      const { planChanges } = await import('./plan-actions.ts')
      const all: WhatIf[] = options.rebalance ? [...changes, { kind: 'rebalance' }] : changes
      await planChanges(all, options, context)
    })
}

function parseAdd(text: string): WhatIf {
  const [id = '', dc = '', rack = '', weight, ...rest] = text.split(':')
  const isValidWeight = weight === undefined || (Number(weight) > 0 && Number(weight) <= 100)
  if (id === '' || dc === '' || rest.length > 0 || !isValidWeight)
    throw new InvalidArgumentError(
      'Expected NAME:DC:RACK, such as n7:dc1:r2, or with a weight, n7:dc1:r2:2.',
    )
  const member = { id, dc, rack: rack || DEFAULT_RACK }
  return {
    kind: 'add',
    member: weight === undefined ? member : { ...member, weight: Number(weight) },
  }
}

function parseReplace(text: string): WhatIf {
  const [name, by] = splitPair(text, 'OLD=NEW, such as n3=n9')
  return { kind: 'replace', name, by }
}

function parseRack(text: string): WhatIf {
  const [name, rack] = splitPair(text, 'NAME=RACK, such as n3=r2')
  return { kind: 'rack', name, rack }
}

function parseReplication(text: string): WhatIf {
  // The name of a datacenter may contain `=`.
  const [, dc = '', factorText = text] = /^(.+)=([^=]+)$/.exec(text) ?? []
  const factor = parseFactor(factorText)
  if (factor === undefined)
    throw new InvalidArgumentError('Expected a replication factor, such as 3 or dc1=3.')
  return { kind: 'copies', dc, factor }
}

function splitPair(text: string, shape: string): readonly [string, string] {
  const [, before, after] = /^([^=]+)=([^=]+)$/.exec(text) ?? []
  if (before === undefined || after === undefined)
    throw new InvalidArgumentError(`Expected ${shape}.`)
  return [before, after]
}

function parseTokenCount(text: string): number {
  const count = Number(text)
  if (!Number.isInteger(count) || count < 1 || count > 1536)
    throw new InvalidArgumentError('Expected an integer from 1 to 1536.')
  return count
}

/** Parses `2TiB`, `500 GB` or `1048576` into bytes. */
function parseSize(text: string): number {
  const size = parseQuantity(text, 'B')
  if (size !== undefined && size >= 0) return size
  throw new InvalidArgumentError('Expected a size such as 2TiB or 500GB.')
}

/** A rate must be positive, since streaming at rate 0 would never finish. */
function parseRate(text: string): number {
  const rate = parseQuantity(text, 'B/s')
  if (rate !== undefined && rate > 0) return rate
  throw new InvalidArgumentError('Expected a rate above 0, such as 50MiB/s.')
}

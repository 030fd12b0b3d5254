/** Runs the commands that the doctor advises, through the same decision as the API. */
import { parseArgs } from 'node:util'
import { findMemberSettings } from '../../../../src/agent/configuration/uniform-settings.ts'
import { assert } from '../../../../src/base/assert.ts'
import { findRingMember } from '../../../../src/cluster/record/record.ts'
import { decide } from '../../../../src/operations/decide.ts'
import type { OperatorRequest } from '../../../../src/operations/request.ts'
import { DEFAULT_MAX_IMBALANCE } from '../../../../src/ring/rebalance.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'

/** Returns the reason if the product refuses the command. */
export function runAdvisedCommand(
  world: World,
  at: VirtualHost,
  argv: readonly string[],
): string | undefined {
  const { node } = at
  const request = toRequest(world, at, argv)
  if (node === undefined || request === undefined) return undefined
  const decision = decide(request, {
    view: node.view(world.now),
    ring: node.ringView(),
    current: node.namedRecord,
    findSettings: findMemberSettings,
  })
  if (decision.kind === 'refused') return decision.why
  let rejection: string | undefined
  for (const command of decision.kind === 'allowed' ? decision.commands : [])
    world.drive(at, (machine, now) => {
      const effects = machine.command(command, now)
      for (const effect of effects)
        if (effect.kind === 'event' && effect.event.kind === 'command.refused')
          rejection ??= effect.event.reason
      return effects
    })
  return rejection
}

const FLAG = { type: 'boolean', default: false } as const
const OPTIONS = {
  'accept-data-loss': FLAG,
  'dry-run': FLAG,
  'ignore-silent-seeds': FLAG,
  wait: FLAG,
  'also-remove': { type: 'string' },
  by: { type: 'string' },
} as const

/** Returns undefined for a command that changes nothing, or that the operator cannot complete yet. */
function toRequest(
  world: World,
  at: VirtualHost,
  [, command = '', ...args]: readonly string[],
): OperatorRequest | undefined {
  if (['doctor', 'status', 'repair'].includes(command)) return undefined
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true })
  const [first = '', ...rest] = positionals
  const options = { acceptDataLoss: values['accept-data-loss'], dry: values['dry-run'] }
  switch (command) {
    case 'forget':
      return { kind: 'forget', node: first }
    case 'cluster':
      return { kind: 'found', ignoreSilentSeeds: values['ignore-silent-seeds'] }
    case 'datacenter': {
      const alsoRemove = values['also-remove']?.split(',') ?? []
      return { kind: 'removeDatacenters', datacenters: rest, alsoRemove, ...options }
    }
    case 'remove':
      return { kind: 'remove', nodes: positionals, ...options }
    case 'replace': {
      const by = values.by === 'ITS-NAME' ? findReplacement(world, at, first) : values.by
      return by === undefined ? undefined : { kind: 'replace', node: first, by, ...options }
    }
    case 'cancel':
      return { kind: 'cancel', id: first }
    case 'rebalance':
      return { kind: 'rebalance', bar: DEFAULT_MAX_IMBALANCE }
    default:
      assert(command === 'config', `no operator of the swarm knows murmur ${command}`)
      return { kind: 'upgrade' }
  }
}

/** Returns the agent that was started to replace a member. A fault may hide it from the host `at`. */
function findReplacement(
  world: World,
  { node }: VirtualHost,
  reference: string,
): string | undefined {
  const record = node?.record?.record
  const old = record?.members.find(({ name, hostId }) => [name, hostId].includes(reference))
  const host = world.live.findLast(({ replaces }) => [old?.name, old?.hostId].includes(replaces))
  const isWaiting =
    host && record && node.isPresent(host.hostId) && !findRingMember(record, host.hostId)
  return isWaiting ? host.hostId : undefined
}

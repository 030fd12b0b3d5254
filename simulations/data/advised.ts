/**
 * Drives a simulated operator who knows only the doctor's findings at one agent, and follows them
 * one at a time.
 */
import { AUTO_REBALANCE_MAX_IMBALANCE } from '../../src/cluster/changes/rules.js'
import { diagnose } from '../../src/cluster/reports/doctor.js'
import type { Finding } from '../../src/cluster/reports/finding.js'
import type { RingChange } from '../../src/cluster/change-request.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { VirtualHost } from '../host.js'
import type { World } from '../world.js'
import { Operator } from './advised-operator.js'

export class Advised {
  private readonly world: World
  private readonly onFollowed: () => void
  private operator: Operator | undefined
  /** Bounded by the run. */
  private readonly taken = new Set<string>()

  constructor(world: World, onFollowed: () => void) {
    this.world = world
    this.onFollowed = onFollowed
  }

  /** The findings that still require action, critical ones first. */
  get open(): readonly Finding<string>[] {
    const { world } = this
    const { node } = this.operator?.at ?? {}
    if (node === undefined) return []
    const found = diagnose(node.view(world.now), node.ringView(), node.time(world.now))
    const left = found.filter(({ code, steps }) => code !== WISH && steps.some(isDeed))
    return left.sort((a, b) => Number(b.grave) - Number(a.grave))
  }

  /**
   * Follows the most severe finding whose advice has not been tried. Once all have been tried,
   * starts over.
   */
  async follow(): Promise<void> {
    const { world, taken } = this
    const asked = world.live.find(({ node }) => node?.record !== undefined) ?? world.live[0]
    if (asked === undefined) return
    if (this.operator?.at.node === undefined)
      this.operator = new Operator(
        { world, hosts: world.hosts, mend: () => mend(world) },
        asked,
        (at, argv) => Promise.resolve(typed(world, at, argv)),
      )
    const first = this.open.find(({ next }) => !taken.has(next))
    if (first === undefined) {
      taken.clear()
      return
    }
    taken.add(first.next)
    this.onFollowed()
    await this.operator.follow(first.steps)
  }
}

/** This finding is ignored, because resolving it needs more machines than the operator has. */
const WISH = 'keyspace.few-nodes'

/** Steps that apply only after a long wait never become due in a run of a few minutes. */
function isDeed({ do: deed, when }: Finding['steps'][number]): boolean {
  return deed !== 'wait' && deed !== 'keep' && when !== 'late'
}

/** The only manual fix needed after the fault phase is to correct the clocks. */
function mend(world: World): void {
  for (const host of world.hosts) if (host.life > 0) world.setClock(host, 0)
}

/**
 * Submits the request that corresponds to a CLI command.
 * @returns '' if the command is accepted, else the reason
 */
function typed(world: World, at: VirtualHost, argv: readonly string[]): string {
  const [, command, called = ''] = argv
  if (command === 'forget') {
    const members = at.node?.view(world.now).members ?? []
    const dead = members.find(({ name, liveness }) => name === called && liveness === 'down')
    const hostId = dead?.hostId ?? called
    world.tell(at, { kind: 'ban', hostId, as: 'left' })
    return ''
  }
  if (command === 'cluster' && called === 'bootstrap') {
    world.tell(at, { kind: 'found' })
    return ''
  }
  const wish = wishOf(world, at, argv.slice(1))
  if (typeof wish === 'string') return wish
  if (wish !== undefined) world.tell(at, { kind: 'intend', wish })
  return ''
}

function wishOf(
  world: World,
  { node }: VirtualHost,
  [command = '', ...words]: readonly string[],
): RingChange | string | undefined {
  const members = node?.record?.record.members ?? []
  const idOf = (called: string): HostId =>
    members.find(({ name, hostId }) => name === called || hostId === called)?.hostId ?? called
  const loseData = words.includes('--accept-data-loss')
  const [first = ''] = words
  switch (command) {
    case 'remove': {
      const names = words.filter((word) => !word.startsWith('--'))
      return { kind: 'remove', hostIds: names.map(idOf).sort(), loseData }
    }
    case 'cancel':
      return { kind: 'cancel', move: first }
    case 'replace': {
      const hostId = idOf(first)
      const heir = world.live.findLast(({ replaces }) => replaces && idOf(replaces) === hostId)
      const seen = node?.view(world.now).members.find((each) => each.hostId === heir?.hostId)
      // A fault may have kept this node from discovering the replacement.
      if (seen === undefined || node?.record === undefined) return undefined
      const { name, address, dc, rack, tokenCount: tokens } = seen
      const { features } = node.record.record
      const by = { hostId: seen.hostId, name, address, dc, rack, tokens, features }
      return { kind: 'replace', hostId, by, loseData }
    }
    case 'rebalance':
      return { kind: 'rebalance', bar: AUTO_REBALANCE_MAX_IMBALANCE }
    case 'config':
      return { kind: 'upgrade', features: MAX_FEATURE_LEVEL }
    case 'doctor':
    case 'status':
    case 'repair':
      return undefined
    default:
      return `no operator of the swarm knows murmur ${command}`
  }
}

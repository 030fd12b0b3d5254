/**
 * Measures the CPU time that a large ring with a store costs one agent.
 *
 *     node bench/large-rings/agent-cost.ts [MEMBERS] [TOKENS]
 *
 * The simulator's nodes share decoded records and all that is derived from them, so its own speed
 * says nothing about that. This records the inputs of a voter and of another member, and replays each
 * in a new process, with empty caches and a cold compiler. A replay leaves out the sockets, the disk,
 * the log and the rows.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { deserialize, serialize } from 'node:v8'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { createWorldWithRing, rackForIndex } from '../../simulations/engine/preloaded-ring.ts'
import { runTimedStreams } from '../../simulations/engine/timed-streams.ts'
import type { World } from '../../simulations/engine/world.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { NO_RING_OR_LOCKS, restoreRingAndLocks } from '../../src/node/restored-state.ts'
import type { NodeOptions } from '../../src/node/node-components.ts'
import { Node } from '../../src/node/node.ts'
import { setSha256Implementation } from '../../src/cluster/record/digest.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { restoreGossipState } from '../../src/gossip/table/persisted-state.ts'

const INPUT_METHODS = ['receive', 'command', 'stored', 'closed', 'wake'] as const
/** Long enough for the cleanup that follows an epoch. */
const AFTERMATH_MS: Millis = 14_000
const DOWNTIME_MS: Millis = 1200
const CHANGE_TIMEOUT_MS: Millis = 120_000

interface RecordedInput {
  readonly phase: string
  readonly method: (typeof INPUT_METHODS)[number]
  readonly args: readonly unknown[]
}

/** One process of a node. */
interface Recording {
  readonly options: NodeOptions
  readonly now: Millis
  readonly disk: Map<string, Uint8Array>
  readonly inputs: RecordedInput[]
}

class Recorder {
  phase = ''
  /** The hosts to record from their next start on, and their roles. */
  readonly roles = new Map<VirtualHost, string>()
  readonly recordings = new Map<string, Recording>()

  createNode(all: NodeOptions, now: Millis, host: VirtualHost): Node {
    const role = this.roles.get(host)
    if (role === undefined) return new Node(all, now)
    // The replay restores these from the disk, as a new process does.
    const options = { ...all, restored: null, restoredRing: NO_RING_OR_LOCKS }
    const recording: Recording = { options, now, disk: new Map(host.disk), inputs: [] }
    this.recordings.set(role, recording)
    const node = restoreNode(recording)
    for (const method of INPUT_METHODS) {
      const original = node[method].bind(node)
      Reflect.set(node, method, (...args: unknown[]): unknown => {
        recording.inputs.push({ phase: this.phase, method, args })
        const effects: unknown = Reflect.apply(original, undefined, args)
        return effects
      })
    }
    return node
  }
}

function restoreNode({ options, now, disk }: Recording): Node {
  const gossip = restoreGossipState(disk, options.cluster)
  const ring = restoreRingAndLocks(disk)
  if (gossip.kind !== 'restored' || ring.kind !== 'restored') throw new Error('The disk is empty.')
  const state = { restored: gossip.restored, restoredRing: ring.ring, random: Random.from(1) }
  return new Node({ ...options, ...state }, now)
}

function restart(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) world.crash(host)
  world.run(DOWNTIME_MS)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(AFTERMATH_MS)
}

function awaitRecord(world: World, isDone: (record: RingRecord) => boolean): void {
  const isEverywhere = (): boolean =>
    world.live.every(({ node }) => node?.record !== undefined && isDone(node.record.record))
  assertDefined(world.until(isEverywhere, CHANGE_TIMEOUT_MS, 200), 'a completed change')
  world.run(AFTERMATH_MS)
}

function record(nodes: number, tokens: number): ReadonlyMap<string, Recording> {
  const recorder = new Recorder()
  const make = recorder.createNode.bind(recorder)
  const world = createWorldWithRing({ nodes, tokens, keepsData: true, make })
  runTimedStreams(world, { min: 0, max: 0 })
  const operator = world.host('n0')
  const { committee } = assertDefined(operator.node?.record, 'a ring').record
  const others = world.hosts.slice(3)
  const isVoter = ({ hostId }: VirtualHost): boolean => committee.includes(hostId)
  const voter = assertDefined(others.find(isVoter), 'a voter')
  const peers = others.filter((host) => !isVoter(host))
  const member = assertDefined(peers.pop(), 'a member that does not vote')
  // The first restart puts the members on their disks.
  restart(world, [member, voter])
  recorder.roles.set(member, 'member').set(voter, 'voter')

  recorder.phase = 'its own restart'
  restart(world, [member, voter])
  recorder.phase = 'ten peers restart'
  restart(world, peers.slice(0, 10))
  recorder.phase = 'a setting'
  const change = { kind: 'configure', name: 'app.color', value: 'blue' } as const
  world.sendCommand(operator, { kind: 'intend', change })
  awaitRecord(world, ({ config }) => config.length > 0)
  recorder.phase = 'a join'
  const joiner = world.add('joiner', { rack: rackForIndex(nodes) })
  world.start(joiner, world.seedsOf(joiner))
  awaitRecord(world, ({ members, moves }) => members.length > nodes && moves.length === 0)
  return recorder.recordings
}

function toMillis({ user, system }: NodeJS.CpuUsage): Millis {
  return Math.round((user + system) / 1000)
}

/** Prints the CPU time of all threads, and the longest step, for each phase. */
function replay(recording: Recording): void {
  let node: Node | undefined
  for (const phase of new Set(recording.inputs.map((input) => input.phase))) {
    const inputs = recording.inputs.filter((input) => input.phase === phase)
    const before = process.cpuUsage()
    let longestStep = 0
    for (const { method, args } of inputs) {
      const beforeStep = performance.now()
      node ??= restoreNode(recording)
      Reflect.apply(node[method], node, args)
      longestStep = Math.max(longestStep, Math.round(performance.now() - beforeStep))
    }
    console.log(
      `  ${phase}: ${toMillis(process.cpuUsage(before))} ms, longest step ${longestStep} ms`,
    )
  }
}

// As in an agent.
setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())
const [script = '', members = '500', tokens = '16'] = process.argv.slice(1)
// oxlint-disable-next-line typescript/no-unsafe-argument -- the parent process has serialized it
if (members === 'replay') replay(deserialize(readFileSync(0)))
else
  for (const [role, recording] of record(Number(members), Number(tokens))) {
    console.log(`A ${role} among ${members} members with ${tokens} tokens each:`)
    execFileSync(process.execPath, [...process.execArgv, script, 'replay'], {
      input: serialize(recording),
      stdio: ['pipe', 'inherit', 'inherit'],
    })
  }

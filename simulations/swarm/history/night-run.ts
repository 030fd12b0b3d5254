/** Runs a night, with the agent's own recorder on each host, and reads the histories at its end. */
import { assertDefined } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { EntryParser, formatEntry, parseEntry } from '../../../src/features/history/core/entry.ts'
import type { RecordedEntry } from '../../../src/features/history/core/entry.ts'
import { isUncompensatedStep } from '../../../src/features/history/core/history-clock.ts'
import { convertHistory } from '../../../src/features/history/core/observation.ts'
import type { AgentHistory, SurveyedNode } from '../../../src/features/history/core/observation.ts'
import { HistoryRecorder, type RecorderDeps } from '../../../src/features/history/core/recorder.ts'
import { Node, type NodeEvent } from '../../../src/node/node.ts'
import { injectFault, type Fault } from '../../engine/fault.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { preloadRing } from '../../engine/preloaded-ring.ts'
import { START_WALL_TIME_MS, World } from '../../engine/world.ts'
import type { Night, NightFault, Spell } from './night.ts'
import { NightTruth } from './truth.ts'

/** A crash loses the entries of this last time, which were not written yet. */
const WRITE_DELAY_MS: Millis = 100
const STREAM_MS: Millis = 8000

export type NightRecorder = Pick<
  HistoryRecorder,
  'handleNodeEvent' | 'handleAgentEvent' | 'recordPreviousRun' | 'flush'
>

/** All times are those of the simulation, which the right clocks show apart from a constant. */
export interface NightRecord {
  readonly histories: readonly AgentHistory[]
  readonly unread: readonly SurveyedNode[]
  /** The downs in the histories that were read, with their real times. */
  readonly downs: readonly { readonly by: string; readonly of: string; readonly at: Millis }[]
  /** When each epoch first took effect on a node. */
  readonly epochs: ReadonlyMap<number, Millis>
}

interface StoredLine {
  readonly line: string
  readonly at: Millis
}

export function runNight(
  night: Night,
  createRecorder = (deps: RecorderDeps): NightRecorder => new HistoryRecorder(deps),
): NightRecord {
  return new NightRun(night, createRecorder).run()
}

class NightRun {
  private readonly night: Night
  private readonly createRecorder: (deps: RecorderDeps) => NightRecorder
  private readonly world: World
  private readonly recorders = new Map<
    VirtualHost,
    { recorder: NightRecorder; startedAt: number }
  >()
  private readonly disks = new Map<VirtualHost, StoredLine[]>()
  private readonly epochs = new Map<number, Millis>()

  constructor(night: Night, createRecorder: NightRun['createRecorder']) {
    this.night = night
    this.createRecorder = createRecorder
    this.world = new World({
      seed: night.seed,
      tokens: 4,
      keepsData: true,
      make: (options, now, host) => this.attachRecorder(new Node(options, now), host),
    })
    this.world.onEvent = ({ by, event }) => this.handleEvent(this.world.host(by), event)
    this.world.onStop = (host) => {
      const lines = this.disks.get(host) ?? []
      this.disks.set(
        host,
        lines.filter(
          ({ at, line }) =>
            at <= this.world.now - WRITE_DELAY_MS || line.includes('"agent.stopping"'),
        ),
      )
    }
  }

  run(): NightRecord {
    const { world, night } = this
    const hosts = night.nodes.map(({ name, dc }) => world.add(name, { dc }))
    preloadRing(hosts, { tokens: 4, factors: Object.fromEntries(hosts.map(({ dc }) => [dc, 3])) })
    for (const { node, at, offset } of night.clocks)
      this.schedule(at, { kind: 'clock offset', nodes: [node], offset })
    for (const { name } of hosts) this.schedule(1, { kind: 'start', nodes: [name] })
    for (const fault of night.faults)
      for (const spell of fault.spells) this.scheduleSpell(fault, spell)
    for (const [i, at] of night.changes.entries()) world.after(at, () => this.changeSetting(i))
    for (const { nodes, from, to } of night.noise)
      this.schedule(from, { kind: 'stall', nodes, span: to - from })
    if (night.join !== undefined) {
      const { name } = world.add(night.join.name, { dc: 'east' })
      this.schedule(night.join.at, { kind: 'start', nodes: [name] })
    }
    world.run(night.end)
    return this.read()
  }

  private schedule(at: Millis, fault: Fault): void {
    if (at <= this.night.end) this.world.after(at, () => injectFault(this.world, fault))
  }

  private scheduleSpell({ kind, isOneWay }: NightFault, { nodes, from, to }: Spell): void {
    const span = Math.min(to, this.night.end + 1000) - from
    const one = nodes.slice(0, 1)
    const other = nodes.slice(1)
    switch (kind) {
      case 'pause':
        return this.schedule(from, { kind: 'stall', nodes, span })
      case 'cut link':
        if (!isOneWay) this.schedule(from, { kind: 'cut', from: other, to: one, span })
        return this.schedule(from, { kind: 'cut', from: one, to: other, span })
      case 'isolation':
      case 'partition':
      case 'flapping':
        return this.schedule(from, { kind: 'partition', sides: [nodes], span })
      case 'stop':
        for (const name of nodes) this.world.after(from, () => this.stop(this.world.host(name)))
        return this.schedule(to, { kind: 'restart', nodes, disk: 'kept' })
      default:
        this.schedule(from, { kind: kind === 'crash' ? 'crash' : 'outage', nodes })
        this.schedule(to, { kind: 'start', nodes })
    }
  }

  private stop(host: VirtualHost): void {
    this.recorders.get(host)?.recorder.handleAgentEvent('agent.stopping', { how: 'drain' })
    this.world.sendCommand(host, { kind: 'drain' })
  }

  private changeSetting(index: number): void {
    const { world } = this
    const truth = new NightTruth(this.night)
    const by = world.hosts.find(({ name }) => truth.isRunning(name, world.now))
    const change = { kind: 'configure', name: 'app.night', value: String(index) } as const
    if (by !== undefined) world.sendCommand(by, { kind: 'intend', change })
  }

  private attachRecorder(node: Node, host: VirtualHost): Node {
    const { world } = this
    const readClocks = () => {
      const now = world.readClock(host)
      return { now, wall: START_WALL_TIME_MS + now + host.wallClockOffset }
    }
    const recorder = this.createRecorder({
      node,
      readClocks,
      after: (delay, callback) => this.startTimer(host, node, delay, callback),
      add: (_, entry) =>
        getOrCompute(this.disks, host, () => []).push({
          line: formatEntry(entry).trim(),
          at: world.now,
        }),
    })
    const earlier = parseLines(this.disks.get(host) ?? [])
    this.startTimer(host, node, 1, () => recorder.recordPreviousRun(earlier))
    this.recorders.set(host, { recorder, startedAt: readClocks().wall })
    return node
  }

  /** Like a process's timer, it waits for the end of a pause, and ends with the process. */
  private startTimer(host: VirtualHost, node: Node, delay: Millis, callback: () => void) {
    const { world } = this
    let isCancelled = false
    const fire = (): void => {
      if (isCancelled || host.node !== node) return
      const pause = host.pausedUntil / 1000 - world.now
      if (pause > 0) world.after(pause + 1, fire)
      else callback()
    }
    world.after(delay, fire)
    return (): void => void (isCancelled = true)
  }

  private handleEvent(host: VirtualHost, event: NodeEvent): void {
    const { world } = this
    const { node } = host
    if (node === undefined) return
    this.recorders.get(host)?.recorder.handleNodeEvent(event)
    if (event.kind === 'ring.changed') getOrCompute(this.epochs, event.epoch, () => world.now)
    if (event.kind === 'ring.copy')
      this.startTimer(host, node, STREAM_MS, () =>
        world.sendCommand(host, { kind: 'copied', move: event.move }),
      )
  }

  /** The first agent that runs is asked. It reads those that it reaches. */
  private read(): NightRecord {
    const { world, night } = this
    const truth = new NightTruth(night)
    const running = world.hosts.filter(({ name }) => truth.isRunning(name, night.end))
    const asked = assertDefined(running[0], 'a running agent')
    const read = running.filter(
      (host) =>
        host === asked || truth.listSeparating(asked.name, host.name, night.end).length === 0,
    )
    const histories = read.map((host) => {
      const { recorder, startedAt } = assertDefined(this.recorders.get(host), 'a recorder')
      const offset = recorder.flush() - Math.round(START_WALL_TIME_MS + world.now)
      const lines = (this.disks.get(host) ?? []).map(({ line }) => line)
      const clockSetAt = parseEntry(lines.findLast(isUncompensatedStep) ?? '')?.time ?? 0
      const excerpt = { text: lines.join('\n'), clockSetAt, startedAt }
      const { name, hostId, dc } = host
      const { entries, uncertainUntil = 0 } = convertHistory(
        { name, hostId },
        excerpt,
        offset,
        [],
        new EntryParser(),
      )
      const sinceStart = Array.from(entries, (it) => ({
        ...it,
        time: it.time - START_WALL_TIME_MS,
      }))
      return {
        name,
        hostId,
        dc,
        entries: sinceStart,
        uncertainUntil: uncertainUntil - START_WALL_TIME_MS,
        // Like real files, the history begins with the first start.
        gaps: [{ from: -Infinity, to: name === night.join?.name ? night.join.at : 0 }],
      }
    })
    const unread = world.hosts
      .filter((host) => !read.includes(host))
      .map(({ name, hostId, dc }) => ({
        name,
        hostId,
        dc,
        isDown: asked.node?.isPresent(hostId) === false,
      }))
    const downs = read.flatMap((host) =>
      (this.disks.get(host) ?? []).flatMap(({ line, at }) => {
        const entry = parseEntry(line)
        return entry?.event === 'member.down' ? { by: host.name, of: entry.name, at } : []
      }),
    )
    return { histories, unread, downs, epochs: this.epochs }
  }
}

function parseLines(lines: readonly StoredLine[]): RecordedEntry[] {
  return lines.flatMap(({ line }) => parseEntry(line) ?? [])
}

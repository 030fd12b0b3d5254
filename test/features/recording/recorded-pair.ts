/** Two nodes that gossip in virtual time. The inputs of the first are recorded. */
import { assertDefined } from '../../../src/base/assert.ts'
import type { Effect, Machine } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { Recorder } from '../../../src/features/recording/agent/recorder.ts'
import type { RecordingFiles } from '../../../src/features/recording/agent/files.ts'
import { Node, type NodeCommand, type NodeEvent } from '../../../src/node/node.ts'
import { hostIdFromWords } from '../../../src/gossip/identity.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import { createTestScope } from '../../agent/test-scope.ts'

const WALL_START_MS = Date.UTC(2026, 2, 1, 12)
const LATENCY_MS = 0.25
const ADDRESSES = ['10.0.0.1:7946', '10.0.0.2:7946'] as const

type Files = Pick<
  RecordingFiles,
  'firstSegmentNumber' | 'startSegment' | 'append' | 'close' | 'closeSync'
>

export class RecordedPair {
  now = 1000
  readonly node = createNode(1)
  readonly recorder: Recorder
  /** The events of the recorded node. */
  readonly events: NodeEvent[] = []
  private readonly machines: readonly Machine<NodeCommand, NodeEvent>[]
  /** Pending deliveries and timers, earliest first. */
  private readonly scheduled: { readonly at: number; readonly run: () => void }[] = []
  private isPartitioned = false

  constructor(
    files: Files,
    segmentBytes: number,
    onStopped: (reason: string) => void = () => undefined,
  ) {
    const identity = { hostId: hostIdFromWords(1, 1, 1, 1), name: 'n1' }
    const now = (): number => this.now
    const wall = (): number => WALL_START_MS + this.now
    const { node } = this
    this.recorder = new Recorder({
      scope: createTestScope(),
      node,
      files,
      ...identity,
      segmentBytes,
      wall,
      now,
      onStopped,
    })
    this.machines = [this.recorder, createNode(2)]
    this.command(0, { kind: 'start' })
    this.command(1, { kind: 'start' })
    this.command(0, { kind: 'seeds', addresses: [ADDRESSES[1]] })
  }

  command(index: number, command: NodeCommand): void {
    this.performEffects(index, this.getMachine(index).command(command, this.now))
  }

  /** Drops all further messages between the nodes. */
  partition(): void {
    this.isPartitioned = true
  }

  /** Advances virtual time. The caller must advance the recorder's own timers separately. */
  run(delayMs: number): void {
    const until = this.now + delayMs
    for (
      let [next] = this.scheduled;
      next !== undefined && next.at <= until;
      [next] = this.scheduled
    ) {
      this.scheduled.shift()
      // Rounds up to whole microseconds, like the agent's clock.
      this.now = Math.max(this.now, Math.ceil(next.at * 1000) / 1000)
      next.run()
    }
    this.now = until
  }

  private schedule(at: number, run: () => void): void {
    const index = this.scheduled.findIndex((other) => other.at > at)
    this.scheduled.splice(index < 0 ? this.scheduled.length : index, 0, { at, run })
  }

  private getMachine(index: number): Machine<NodeCommand, NodeEvent> {
    return assertDefined(this.machines[index], 'a machine')
  }

  private performEffects(index: number, effects: readonly Effect<NodeEvent>[]): void {
    for (const effect of effects) this.performEffect(index, effect)
    const { wakeAt } = this.getMachine(index)
    if (wakeAt === Infinity || (index === 1 && this.isPartitioned)) return
    this.schedule(Math.max(wakeAt, this.now), () => {
      const due = this.getMachine(index).wakeAt <= this.now
      if (due) this.performEffects(index, this.getMachine(index).wake(this.now))
    })
  }

  private performEffect(index: number, effect: Effect<NodeEvent>): void {
    const from = assertDefined(ADDRESSES[index], 'an address')
    switch (effect.kind) {
      case 'send':
      case 'stream': {
        const to = ADDRESSES.findIndex((address) => address === effect.to)
        const via = effect.kind === 'send' ? 'datagram' : 'stream'
        if (this.isPartitioned || to < 0) return
        this.scheduleStep(LATENCY_MS, to, (machine) =>
          machine.receive(from, effect.bytes, via, this.now),
        )
        return
      }
      case 'persist':
        this.scheduleStep(LATENCY_MS, index, (machine) =>
          machine.stored(effect.ticket, true, this.now),
        )
        return
      case 'event':
        if (index === 0) this.events.push(effect.event)
    }
  }

  private scheduleStep(
    delayMs: number,
    index: number,
    step: (machine: Machine<NodeCommand, NodeEvent>) => readonly Effect<NodeEvent>[],
  ): void {
    this.schedule(this.now + delayMs, () =>
      this.performEffects(index, step(this.getMachine(index))),
    )
  }
}

function createNode(number: 1 | 2): Node {
  const options = {
    settings: createGossipSettings('lan', {}),
    cluster: 'pair',
    hostId: hostIdFromWords(number, number, number, number),
    name: `n${number}`,
    address: ADDRESSES[number - 1] ?? '',
    dc: 'dc1',
    rack: 'rack1',
    tokens: 16,
    restored: null,
    wall: WALL_START_MS + 1000,
    random: Random.from(number),
  }
  return new Node(options, 1000)
}

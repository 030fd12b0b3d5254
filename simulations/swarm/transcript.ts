/** Records the messages of a run as text, one per line, in the format of the golden scripts. */
import type { Channel, Millis } from '../../src/base/machine.ts'
import { formatCount } from '../../src/base/text/quantity.ts'
import { formatTaggedObject, formatWireMessage } from '../../src/reports/message-format.ts'
import { Node } from '../../src/node/node.ts'
import type { HostId, InstanceId } from '../../src/gossip/identity.ts'
import type { MessageLabels } from '../../src/gossip/wire/format-message.ts'
import { isDataFrame, decodeDataFrame } from './ring/simulated-parts/frames.ts'
import { decodeRpcMessage } from './ring/simulated-parts/virtual-rpc.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Network } from '../engine/network.ts'

/** Which messages of a run to record. */
export interface TranscriptFilter {
  /** Only messages from or to these hosts; all messages if the list is empty. */
  readonly of: readonly string[]
  /** If null, records all messages until a check fails. */
  readonly during: { readonly from: Millis; readonly to: Millis } | null
}

/** The subset of a kernel that a transcript uses. */
export interface TranscriptSource<M> {
  readonly now: Millis
  readonly hosts: readonly VirtualHost<M>[]
  readonly network: Network<M>
}

/** Something that listens to the messages of a run, from before its first node starts. */
export interface MessageListener {
  listen<M>(source: TranscriptSource<M>, hasFailed: () => boolean): void
  /** Holds the run back until the listener can take further messages. */
  drain?(): Promise<void>
}

export function matchesFilter(
  { of, during }: TranscriptFilter,
  { at, from, to }: Pick<RecordedMessage, 'at' | 'from' | 'to'>,
): boolean {
  if (during !== null && (at < during.from || at > during.to)) return false
  return of.length === 0 || of.includes(from) || of.includes(to)
}

interface RecordedMessage {
  readonly at: Millis
  readonly from: string
  readonly to: string
  readonly via: Channel
  readonly bytes: Uint8Array
}

/**
 * Only the last messages are printed, because the cause of a failure usually comes shortly before
 * it.
 */
const MAX_PRINTED_MESSAGES = 200

/** Listens to a run's network, and retains the most recent messages that match a filter. */
export class Transcript {
  readonly filter: TranscriptFilter
  private readonly isOpaque: boolean
  /** At most twice `MAX_PRINTED_MESSAGES`. */
  private messages: RecordedMessage[] = []
  private droppedCount = 0
  private legend: HostLegend<unknown> | undefined
  /** The hosts of the run; bounded by its scenario. */
  private hosts: readonly { readonly name: string }[] = []

  /** @param isOpaque whether the messages are not the agent's, so that only their lengths are shown */
  constructor(filter: TranscriptFilter, isOpaque = false) {
    this.isOpaque = isOpaque
    this.filter = filter
  }

  /**
   * Starts recording. An existing network listener still receives all messages.
   *
   * @param hasFailed whether a check has failed
   */
  listen<M>({ hosts, network }: TranscriptSource<M>, hasFailed: () => boolean): void {
    const legend = new HostLegend(() => hosts.map((host) => [host.name, host]))
    this.legend = legend
    this.hosts = hosts
    const { onSent } = network
    network.onSent = (sent) => {
      onSent?.(sent)
      legend.register(sent.from.name, sent.from)
      if (this.filter.during === null && hasFailed()) return
      const to = network.at(sent.to)?.name ?? 'no node'
      this.record({ at: sent.at, from: sent.from.name, to, via: sent.via, bytes: sent.bytes })
    }
  }

  lines(): string[] {
    const { legend } = this
    if (legend === undefined) return []
    const names = this.hosts.map(({ name }) => name)
    const unknownNames = this.filter.of.filter((name) => !names.includes(name))
    const last = this.messages.slice(-MAX_PRINTED_MESSAGES)
    const before = this.droppedCount + this.messages.length - last.length
    return [
      ...unknownNames.map(
        (name) => `unknown node ${name}; the nodes include ${names.slice(0, 9).join(', ')}`,
      ),
      ...(before === 0 ? [] : [`${before} earlier messages omitted`]),
      ...last.map((message) =>
        this.isOpaque
          ? `${formatRoute(message)}  ${formatCount(message.bytes.length, 'byte')}`
          : formatMessageLine(message, legend),
      ),
    ]
  }

  private record(message: RecordedMessage): void {
    if (!matchesFilter(this.filter, message)) return
    this.messages.push(message)
    if (this.messages.length < 2 * MAX_PRINTED_MESSAGES) return
    this.messages = this.messages.slice(MAX_PRINTED_MESSAGES)
    this.droppedCount += MAX_PRINTED_MESSAGES
  }
}

/** A line such as `   0.424  a -> b  ping 1 for b`. The arrow is `=>` for a stream. */
export function formatMessageLine(recorded: RecordedMessage, legend: MessageLabels): string {
  const { bytes } = recorded
  const message = isDataFrame(bytes) ? decodeRpcMessage(decodeDataFrame(bytes)) : undefined
  const description =
    message === undefined
      ? formatWireMessage(bytes, legend)
      : `rows: ${formatTaggedObject(message, legend)}`
  return `${formatRoute(recorded)}  ${description}`
}

function formatRoute({ at, from, to, via }: RecordedMessage): string {
  return `${formatTranscriptTime(at)}  ${from} ${via === 'stream' ? '=>' : '->'} ${to}`
}

/** Formats the time at the start of a line, in seconds. */
export function formatTranscriptTime(now: Millis): string {
  return (now / 1000).toFixed(3).padStart(8)
}

/**
 * Resolves the instance IDs and host IDs in messages to names, for all generations of the hosts.
 */
export class HostLegend<M> implements MessageLabels {
  private readonly hosts: () => Iterable<readonly [label: string, host: VirtualHost<M>]>
  /** Names by tag; bounded by the starts of the hosts. */
  private readonly tags = new Map<InstanceId, string>()
  /** Names by host id; bounded by the disks of the hosts. */
  private readonly hostIds = new Map<HostId, string>()
  /** Short numbers for the sequence numbers of probes; bounded by the probes in the transcript. */
  private readonly sequences = new Map<number, string>()

  constructor(hosts: HostLegend<M>['hosts']) {
    this.hosts = hosts
  }

  /**
   * Registers a host's current IDs. Must be called in each generation, because hosts do not retain
   * earlier ones.
   */
  register(label: string, { hostId, node }: VirtualHost<M>): void {
    this.hostIds.set(hostId, label)
    if (node instanceof Node) this.tags.set(node.table.identity(0).tag, label)
  }

  readonly tag = (tag: InstanceId): string => {
    if (!this.tags.has(tag)) this.registerAll()
    return this.tags.get(tag) ?? 'somebody'
  }

  readonly host = (hostId: HostId): string | undefined => {
    if (this.hostIds.size === 0) this.registerAll()
    return this.hostIds.get(hostId)
  }

  /** Sequence numbers start at an arbitrary value, so a transcript renumbers them from 1. */
  readonly sequence = (sequence: number): string => {
    const number = this.sequences.get(sequence) ?? String(this.sequences.size + 1)
    this.sequences.set(sequence, number)
    return number
  }

  private registerAll(): void {
    for (const [label, host] of this.hosts()) this.register(label, host)
  }
}

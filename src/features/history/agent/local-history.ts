/** Records this agent's history, and answers the questions about it. */
import { join } from 'node:path'
import type { Host } from '../../../agent/feature.ts'
import { readBothClocks } from '../../../agent/system/clock.ts'
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { PastOutages } from '../../../reports/past-outage.ts'
import { parseEntry, splitLines } from '../core/entry.ts'
import { readGaps } from '../core/gaps.ts'
import { findPastOutages } from '../core/outages.ts'
import { HistoryFiles } from './history-files.ts'
import { HistoryLog } from './history-log.ts'
import { CALL_TIMEOUT_MS } from './member-survey.ts'
import { MAX_EXCERPT_BYTES, type HistoryReadRequest, type HistoryReadResponse } from './messages.ts'
import { HistoryRecorder } from '../core/recorder.ts'

const MIB = 1024 * 1024
/** Leaves time to answer from memory before the caller gives up. */
const READ_TIMEOUT_MS: Millis = 2000
/** `explain` and the dashboard are needed most when the disk hangs. */
const OUTAGES_TIMEOUT_MS: Millis = 500
const LAST_RUNS_BYTES = 16 * 1024
const OUTAGES_BUDGET_BYTES = 128 * 1024
/** The dashboard asks about the same few nodes every second. */
const MAX_CACHED_NODES = 16
/** After this long, a result is read again, because the files may have been deleted or cut. */
const CACHE_LIFETIME_MS: Millis = 60_000

export class LocalHistory {
  readonly recorder: HistoryRecorder
  private readonly host: Host
  private readonly log: HistoryLog
  private readonly outages = new BoundedMap<
    HostId,
    { readonly readAt: Millis; readonly result: Promise<PastOutages> }
  >(MAX_CACHED_NODES)

  constructor(host: Host) {
    const { clock, scope, node } = host
    const { ephemeral, dataDir, minFreeDisk } = host.configuration
    const wall = (): number => clock.wall() + this.recorder.clockCorrection
    const startedAt = Math.floor(clock.wall())
    const directory = join(dataDir, 'history')
    const reserveBytes = minFreeDisk * MIB
    this.host = host
    this.recorder = new HistoryRecorder({
      node,
      readClocks: () => readBothClocks(clock),
      after: (delay, callback) => scope.after(delay, callback),
      add: (topic, entry) => {
        this.log.add(topic, entry)
        if (topic !== 'suspicions') this.outages.delete(entry.hostId)
      },
    })
    this.log = new HistoryLog({
      scope,
      after: clock.after,
      startedAt,
      files: ephemeral
        ? undefined
        : new HistoryFiles({ directory, hostId: node.self, startedAt, wall, reserveBytes }),
      wall,
      getCorrection: () => this.recorder.clockCorrection,
      createEntry: (...args) => this.recorder.createEntry(...args),
    })
    // It runs before the log's last write.
    scope.defer(() => void this.recorder.flush())
    if (!ephemeral) scope.spawn(() => this.checkPreviousRun())
  }

  /** The range is on the caller's clock. It is widened by the time that the request may have taken. */
  async read(request: HistoryReadRequest, maxWaitMs?: Millis): Promise<HistoryReadResponse> {
    const shift = this.recorder.flush() - request.now
    const range = {
      since: request.since + shift - CALL_TIMEOUT_MS,
      until: request.until + shift + CALL_TIMEOUT_MS,
    }
    const maxBytes = Math.min(request.maxBytes, MAX_EXCERPT_BYTES)
    const excerpt = await this.log.read(
      { ...request, ...range },
      maxBytes,
      READ_TIMEOUT_MS,
      maxWaitMs,
    )
    const now = this.recorder.flush()
    return { ...excerpt, begins: Math.min(excerpt.begins, now), now }
  }

  listPastOutages(hostId: HostId): Promise<PastOutages> {
    const now = this.host.clock.now()
    const cached = this.outages.get(hostId)
    if (cached !== undefined && now - cached.readAt < CACHE_LIFETIME_MS) return cached.result
    const result = this.readOutages(hostId).then((past) => {
      if (past.gaps.some(({ reason }) => reason === 'unread')) this.outages.delete(hostId)
      return past
    })
    this.outages.set(hostId, { readAt: now, result })
    return result
  }

  private async checkPreviousRun(): Promise<void> {
    const filter = {
      since: 0,
      until: Infinity,
      topics: ['runs'] as const,
      subjects: [],
      mentions: [],
    }
    const { text } = await this.log.read(filter, LAST_RUNS_BYTES, READ_TIMEOUT_MS)
    this.recorder.recordPreviousRun(splitLines(text).flatMap((line) => parseEntry(line) ?? []))
  }

  private async readOutages(hostId: HostId): Promise<PastOutages> {
    const { self } = this.host.node
    const topics =
      hostId === self ? (['stalls'] as const) : (['runs', 'members', 'flapping'] as const)
    const filter = { since: 0, until: Infinity, topics, subjects: [hostId, self], mentions: [] }
    const excerpt = await this.log.read(filter, OUTAGES_BUDGET_BYTES, OUTAGES_TIMEOUT_MS)
    const entries = splitLines(excerpt.text).flatMap((line) => parseEntry(line) ?? [])
    const { clockCorrection } = this.recorder
    const onWallClock = entries.map((entry) => ({ ...entry, time: entry.time - clockCorrection }))
    return { outages: findPastOutages(onWallClock), gaps: readGaps(excerpt) }
  }
}

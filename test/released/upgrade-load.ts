/**
 * A light load for the whole of an upgrade: it writes, deletes and reads rows of the keyspace `shop`,
 * competes for a lock, and watches the ring's ID. Its locks use the last release's client, because
 * clients are upgraded after the agents.
 */
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../src/base/random.ts'
import type { Client, HeldLock } from '../../src/client/index.ts'
import { WorkloadClient } from '../harness/consistency/client.ts'
import { Ledger } from '../harness/consistency/ledger.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'

const ROWS = 300
const ROW_BYTES = 100
const WRITERS = 2
const CONTENDERS = 2
const REQUEST_PAUSE_MS = 80
const HOLD_MS = 300
const RING_POLL_MS = 1000
/** On a busy machine, a replica may pause for longer than the default timeout. */
const AT_ALL = { level: 'ALL', timeout: 30_000 } as const

const released = (await import(join(dirname(buildCommit(LAST_RELEASE)), 'client/index.js'))) as {
  readonly Client: typeof Client
}

export interface LoadTarget {
  /** The APIs of the members. Some may be down. */
  readonly urls: () => readonly string[]
  readonly token?: string
}

export class UpgradeLoad {
  private readonly target: LoadTarget
  private readonly ledger = new Ledger(ROWS, ROW_BYTES)
  private readonly writers: readonly WorkloadClient[]
  private readonly ringIds = new Set<string>()
  private readonly holders = new Set<HeldLock>()
  private readonly fencingTokens: number[] = []
  private readonly random = Random.from(WRITERS)
  private readonly end = new AbortController()
  private running: readonly Promise<void>[] = []

  constructor(target: LoadTarget) {
    this.target = target
    const shared = { ...target, ledger: this.ledger, clientCount: WRITERS, pause: REQUEST_PAUSE_MS }
    this.writers = Array.from({ length: WRITERS }, (_, clientIndex) => {
      return new WorkloadClient({ ...shared, clientIndex, random: Random.from(clientIndex) })
    })
  }

  async start(): Promise<void> {
    const { ledger } = this
    const client = this.connect()
    for (const [row, key] of ledger.keys.entries()) {
      await client.put('shop', key, ledger.formatValue(row, ledger.beginWrite(row)), AT_ALL)
      ledger.recordAck(row, 1, 'ALL')
    }
    this.running = [
      ...this.writers.map((writer) => writer.run()),
      ...Array.from({ length: CONTENDERS }, () => this.repeat(() => this.holdLock(), HOLD_MS)),
      this.repeat(() => this.readRingIds(), RING_POLL_MS),
    ]
  }

  /** Waits until the cluster has acknowledged one more write, and granted the lock once more. */
  async waitForProgress(): Promise<void> {
    const before = this.summarize()
    await until(() => {
      const { writes, grants } = this.summarize()
      return writes > before.writes && grants > before.grants
    }, 'a write and a grant')
  }

  /** Ends the load, and reads every row. Returns what was wrong. */
  async finish(level: 'QUORUM' | 'ALL' = 'ALL'): Promise<readonly string[]> {
    const { ledger, ringIds } = this
    await this.waitForProgress()
    this.end.abort()
    for (const writer of this.writers) writer.stop()
    await Promise.all(this.running)
    const client = this.connect()
    for (const [row, key] of ledger.keys.entries()) {
      const { value } = await client.get('shop', key, { ...AT_ALL, level })
      ledger.recordRead(row, ledger.minVersion(row), value)
    }
    if (ringIds.size !== 1) ledger.violations.push(`the rings were ${[...ringIds].join()}`)
    return ledger.violations
  }

  summarize() {
    const totals = { reads: 0, writes: 0, deletes: 0, grants: this.fencingTokens.length }
    const failures: Record<string, number> = {}
    for (const { counts, failures: own } of this.writers) {
      totals.reads += counts.reads
      totals.writes += counts.writes + counts.writesAtAll
      totals.deletes += counts.deletes
      for (const [code, times] of own) failures[code] = (failures[code] ?? 0) + times
    }
    return { ...totals, failures }
  }

  private connect(agents = this.target.urls()): Client {
    return new released.Client({ agents, token: this.target.token, timeout: 2 * AT_ALL.timeout })
  }

  /** A request may fail at any time, because its agent may be restarting. */
  private async repeat(action: () => Promise<void>, pauseMs: number): Promise<void> {
    while (!this.end.signal.aborted) {
      await action().catch(() => undefined)
      await sleep(pauseMs)
    }
  }

  private async holdLock(): Promise<void> {
    const { ledger, holders, fencingTokens } = this
    const url = this.random.pick(this.target.urls())
    const lock = await this.connect([url]).lock('job', { signal: this.end.signal })
    // A grant that was delayed beyond its lease is lost already, and its holder knows that.
    if (lock.signal.aborted) return
    for (const { signal, token } of holders)
      if (!signal.aborted) ledger.violations.push(`${token} and ${lock.token} hold the lock`)
    const last = fencingTokens.at(-1) ?? 0
    if (lock.token <= last) ledger.violations.push(`the token ${lock.token} follows ${last}`)
    fencingTokens.push(lock.token)
    holders.add(lock)
    await sleep(HOLD_MS)
    holders.delete(lock)
    await lock.release()
  }

  private async readRingIds(): Promise<void> {
    const read = async (url: string): Promise<void> => {
      const { clusterId } = await this.connect([url]).status()
      if (typeof clusterId === 'string') this.ringIds.add(clusterId)
    }
    await Promise.allSettled(this.target.urls().map(read))
  }
}

/**
 * Undoes, in the background, what LevelDB's fault has done to a store of version 0.9.0 or earlier: see
 * `GuardedLevel`. A scan always finds a key's newest version. Writing that again puts it above all
 * older ones, where lookups find it too, and changes nothing that a scan returns.
 *
 * 1. Rewrite the keys that two tables share, before a compaction can move those tables apart.
 * 2. Compare the lookup with the scan at the bounds of each table. Only that can find a hidden
 *    deletion, because a scan does not list deleted keys.
 * 3. Compare them for all rows.
 *
 * A forced compaction would not do: it can drop a deletion before the value that it hides. The
 * lookups do make LevelDB compact by itself, so healing can rewrite about the whole store, once.
 */
// oxlint-disable-next-line murmur/scoped -- the store is public, and has no scope
import { setTimeout as sleep } from 'node:timers/promises'
import type { LevelReader } from '../../../../agent/disk/leveldb/guarded-level.ts'
import type { LevelFile } from '../../../../agent/disk/leveldb/level-file.ts'
import { SpanReader } from '../../../../agent/disk/leveldb/span-reader.ts'
import { monotonic } from '../../../../agent/system/clock.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { StorageError, type Change, type Entry, type Span } from '../../../../base/storage.ts'
import { HEALED, writeHealingProgress, type HealingProgress } from './healing-record.ts'
import { planHealing, type HealingStep } from './healing-steps.ts'

/** Healing works for a twentieth of the time, so it also slows down on a busy machine. */
const PAUSE_PER_WORK = 19
const MAX_PAUSE_MS = 60_000
/** The first pause after a failure, such as a full disk. It doubles up to `MAX_PAUSE_MS`. */
const RETRY_DELAY_MS = 100
/** LevelDB can abort the process when it reads a damaged table. One crash may have any cause. */
const MAX_CRASHES_PER_STEP = 2

type Value = Uint8Array | undefined

export interface StoreHealerDeps {
  readonly file: LevelFile
  /** Whether a stored value matches its checksum. */
  readonly isIntact: (entry: Entry) => boolean
  /** Called after a rewrite, which may have changed the result of lookups. */
  readonly onRewritten: () => void
}

export class StoreHealer {
  private readonly ended: Promise<void>
  private readonly deps: StoreHealerDeps
  // oxlint-disable-next-line murmur/scoped -- the store is public, and has no scope
  private readonly stopping = new AbortController()
  private progress: HealingProgress

  /** Starts to heal a store that has just been opened. */
  constructor(deps: StoreHealerDeps, progress: HealingProgress) {
    this.deps = deps
    this.progress = progress
    this.ended = this.run()
  }

  get isHealed(): boolean {
    return this.progress.phase === 'done'
  }

  /** To be called once the database is closed. The next open repeats the step in progress. */
  async stop(): Promise<void> {
    this.stopping.abort()
    await this.ended
    // The store may have reopened, with a new manifest.
    await this.record(this.progress)
  }

  private async run(): Promise<void> {
    for (
      let delayMs = RETRY_DELAY_MS;
      !this.isHealed && !this.stopping.signal.aborted;
      delayMs *= 2
    )
      await this.runRemainingSteps().catch(() => this.pause(delayMs))
  }

  private async runRemainingSteps(): Promise<void> {
    const steps = await planHealing(this.deps.file.directory, this.progress)
    for (const [i, step] of steps.entries()) {
      const startedAt = monotonic()
      if (this.progress.crashes < MAX_CRASHES_PER_STEP) await this.attempt(step)
      else this.warnOfSkippedStep()
      const { phase, from } = steps[i + 1] ?? HEALED
      await this.record({ phase, from, crashes: 0 })
      // The split keys are few, and the next compaction could hide them.
      if (phase !== 'split-keys' && phase !== 'done')
        await this.pause(PAUSE_PER_WORK * (monotonic() - startedAt))
    }
    if (!this.isHealed) await this.record(HEALED)
  }

  /** The record counts a crash while the step runs. A step that cannot read its table is over. */
  private async attempt(step: HealingStep): Promise<void> {
    const { progress } = this
    this.stopping.signal.throwIfAborted()
    const crashed = { ...progress, crashes: progress.crashes + 1 }
    await writeHealingProgress(this.deps.file.directory, crashed)
    try {
      if (step.phase === 'rows') await this.healSpan(step.span).catch(ignoreDamage)
      else
        for (const key of step.keys)
          await this.healKey(key, step.phase === 'split-keys').catch(ignoreDamage)
    } catch (error) {
      await this.record(progress)
      throw error
    }
  }

  private async healKey(key: Uint8Array, isSplit: boolean): Promise<void> {
    this.stopping.signal.throwIfAborted()
    const isHidden = async (level: LevelReader): Promise<boolean> =>
      !isSameValue(await level.get(key), await level.getByScan(key))
    if (isSplit || (await this.deps.file.read(isHidden))) await this.rewrite(key)
  }

  private async healSpan(span: Span): Promise<void> {
    for (const reader = new SpanReader(span); reader.unread !== undefined;) {
      this.stopping.signal.throwIfAborted()
      const differing = await this.deps.file.read(async (level) => {
        const entries = await reader.read(level)
        const keys = entries.map(({ key }) => key)
        const values = await level.withSnapshot((getMany) => getMany(keys))
        return entries.filter(({ value }, i) => !isSameValue(value, values[i]))
      })
      // Most of them have merely been written between the two reads.
      for (const { key } of differing) await this.healKey(key, false)
    }
  }

  /** Reads the key within the write queue, so that it cannot overwrite a newer version. */
  private async rewrite(key: Uint8Array): Promise<void> {
    const { file, isIntact, onRewritten } = this.deps
    let read: Promise<Value> | undefined
    await file.write(0, async (commit, level) => {
      read = level.getByScan(key)
      // An error in here would count as a failed write, and reopen the store.
      const changes = await read.then(
        (value): Change[] =>
          value === undefined || isIntact({ key, value }) ? [{ key, value: value ?? null }] : [],
        () => [],
      )
      if (changes.length > 0) await commit(changes).finally(onRewritten)
    })
    await file.read(() => read ?? Promise.resolve(undefined))
  }

  private async record(progress: HealingProgress): Promise<void> {
    await writeHealingProgress(this.deps.file.directory, progress)
    this.progress = progress
  }

  /** Does not keep the process alive, and ends early at a stop. */
  private pause(ms: number): Promise<void> {
    const { signal } = this.stopping
    return sleep(Math.min(ms, MAX_PAUSE_MS), undefined, { signal, ref: false }).catch(
      () => undefined,
    )
  }

  private warnOfSkippedStep(): void {
    const text =
      `A part of the store ${this.deps.file.directory} was not checked for outdated rows, because ` +
      'the process ended twice while it was read. If a table is damaged, replace this node.'
    process.emitWarning(text, { type: 'MurmurationWarning', code: 'rows.damaged' })
  }
}

/** Reads of clients and repair report a damaged table. */
function ignoreDamage(error: unknown): void {
  if (!(error instanceof StorageError && error.kind === 'damaged')) throw error
}

function isSameValue(a: Value, b: Value): boolean {
  return a === undefined || b === undefined ? a === b : compareBytes(a, b) === 0
}

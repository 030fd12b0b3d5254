/**
 * Assembles the services of the embedded key-value store: serving clients and other nodes,
 * streaming and cleaning up ranges, hinted handoff, and repair. Storage, transport and clock are
 * injected, so that the simulator can run the same code in virtual time.
 */
import type { Millis } from '../base/machine.js'
import type { DataPlane } from './requests/data-plane.js'
import type { VersionedStore } from './store/versioned-store.js'
import type { NodeSight } from './node-sight.js'
import type { Rpc, Service } from '../base/rpc.js'
import type { Hash } from './digester.js'
import type { Storage } from './storage.js'
import type { NodeCommand, NodeEvent } from '../cluster/node.js'
import { CLEANED_FACT, factBytes } from './repair/cleaned-fact.js'
import type { Hints } from './repair/hints.js'
import type { Finding } from '../cluster/reports/finding.js'
import { CatchUp } from './repair/catch-up.js'
import { Cleaner, type CleanerParts } from './copying/cleaner.js'
import { CopyAnswers } from './copying/copy-answers.js'
import type { CopyJournal } from './copying/copy-journal.js'
import { HintPlayer } from './repair/hint-player.js'
import { KeyValue, type Caller } from './requests/key-value.js'
import { MendedStorage } from './store/mended-storage.js'
import type { MissedLog } from './requests/missed-log.js'
import { Mover, type MoverSettings } from './copying/mover.js'
import { Pace } from './pace.js'
import { RepairAnswers } from './repair/repair-answers.js'
import { RepairNow } from './repair/repair-now.js'
import { RepairService } from './repair/repair-service.js'
import { Repairer, type RepairTimes } from './repair/repairer.js'
import { ServiceRouter } from '../base/service-router.js'
import { Snapshots } from './copying/snapshots.js'
import { Stop, type ServiceClock } from '../base/timers.js'
import { ALL_ROWS } from './row.js'

/** How long hints accumulate before they are written in one batch. */
export const HINTS_WAIT: Millis = 100

const REGAIN_LOOK: Millis = 1000

export interface RowServicesParts {
  readonly sight: NodeSight
  /** The underlying store, which does not repair corrupt rows. */
  readonly stored: Storage
  readonly versions: VersionedStore
  /** Replaces `versions` for the cleanup of rows that other nodes now own. */
  readonly handingOver?: CleanerParts['versions']
  readonly journal: CopyJournal
  readonly hints: Hints
  readonly misses: MissedLog
  readonly rpc: Rpc
  readonly settings: MoverSettings
  readonly time: ServiceClock
  /** Overrides the default data plane. */
  readonly plane?: DataPlane<Caller>
  /** Creates the SHA-256 for row digests. The default is slower on large ranges. */
  readonly hash?: () => Hash
  /** Must differ after each start, so that repair rounds begun before a restart are rejected. */
  readonly life: number
  readonly repairTimes?: RepairTimes
  /** Returns the total size of the rows in bytes. */
  readonly size: () => number
  readonly command: (command: NodeCommand) => void
  readonly say: (level: 'info' | 'warn', text: string) => void
  /** Reports a finding to `murmur doctor`. */
  readonly tell: (finding: Finding) => void
  /**
   * Called once if the disk is found to be stale, for example restored from a backup, with the time
   * that repair must reach.
   */
  readonly onEarlier: (earlier: Millis) => void
  /** The time passed to `onEarlier` in a previous run. */
  readonly earlier?: Millis | undefined
}

export class RowServices {
  /** Repairs corrupt rows from other replicas as it reads them. */
  readonly storage: Storage
  readonly keyValue: KeyValue
  readonly mover: Mover
  readonly cleaner: Cleaner
  readonly player: HintPlayer
  readonly answers: RepairAnswers
  readonly repairer: Repairer
  readonly repairNow: RepairNow
  readonly snapshots: Snapshots
  private readonly parts: RowServicesParts
  private readonly services = new ServiceRouter()
  private readonly catchUp: CatchUp
  /** Limits the rate at which this node sends rows to other nodes. */
  private readonly pace: Pace
  /** Cancels the latest call to `regain`. */
  private regaining = new Stop()

  constructor(parts: RowServicesParts) {
    const { sight, stored, versions, hints, misses, rpc, settings, time } = parts
    const { command, say, tell } = parts
    this.parts = parts
    const isBusy = (): boolean => this.keyValue.isBusy
    const storage = new MendedStorage(stored, (key) => this.keyValue.mender.mend(key), parts.hash)
    const pace = new Pace(settings.rate, time, isBusy)
    const hash = parts.hash && { hash: parts.hash }
    const common = { storage, versions, rpc, sight, pace, time, ...hash }
    this.storage = storage
    this.pace = pace
    this.keyValue = new KeyValue({
      ...common,
      ...(parts.plane && { plane: parts.plane }),
      storage: stored,
      command,
      misses,
      hints,
      warn: (text) => say('warn', text),
      dispute: (key) => this.repairer.dispute(key),
    })
    this.mover = new Mover({
      ...common,
      journal: parts.journal,
      settings,
      isBusy,
      hasLost: () => this.catchUp.hasLost,
      copied: (move) => {
        say('info', `Streaming for range movement ${move} is complete on this node.`)
        command({ kind: 'copied', move })
      },
    })
    this.cleaner = new Cleaner({
      ...common,
      versions: parts.handingOver ?? versions,
      isRead: () => this.snapshots.isRead,
      onCleaned: (epoch) =>
        command({ kind: 'publish', key: CLEANED_FACT, value: factBytes(epoch) }),
    })
    const answers = (this.answers = new RepairAnswers({
      ...common,
      life: parts.life,
      tell,
      onEarlier: () => {
        const earlier = this.catchUp.recalled()
        if (earlier !== undefined) parts.onEarlier(earlier)
      },
    }))
    this.repairer = new Repairer({
      ...common,
      ...(parts.repairTimes && { times: parts.repairTimes }),
      answers,
      size: parts.size,
      isBusy,
    })
    this.player = new HintPlayer({
      ...common,
      hints,
      fill: (hostId, key) => this.keyValue.fill(hostId, key),
      filled: (hostId) => misses.filled(hostId),
      looked: () => this.catchUp.look(),
    })
    this.catchUp = new CatchUp({
      ...common,
      earlier: parts.earlier,
      hints,
      proving: this.repairer,
      command,
      play: () => this.player.look(),
      filled: (hostId) => misses.filled(hostId),
    })
    this.repairNow = new RepairNow({ rpc, sight, proving: this.repairer })
    this.snapshots = new Snapshots(common)
    this.serve('copy', new CopyAnswers(common))
    this.serve('repair', new RepairService(answers))
    this.serve('hints', this.catchUp)
    this.serve('hasten', this.repairNow)
    this.serve('snapshot', this.snapshots)
    this.serve('kv', this.keyValue)
    rpc.serve(this.services)
    hints.doubt(misses.unsure)
  }

  /**
   * Registers a service that handles all RPC methods whose names start with `prefix` and a slash.
   */
  serve(prefix: string, service: Partial<Service>): void {
    this.services.add(prefix, service)
  }

  hear(event: NodeEvent): void {
    const { misses, sight } = this.parts
    misses.hear(event, sight.record)
    if (event.kind === 'member.up' || event.kind === 'ring.changed') this.player.again()
    this.catchUp.hear(event)
    if (event.kind === 'ring.copy') this.mover.begin(event)
    else if (event.kind === 'ring.drop') this.cleaner.begin(event)
    else if (event.kind === 'ring.changed' || event.kind === 'member.down') this.keyValue.look()
    else if (event.kind === 'member.up') this.repairer.returned(event.member.hostId)
  }

  /**
   * Recovers after the disk has lost unknown rows. With its purge watermarks, this node would treat
   * them as deleted, and with two replicas the other one would delete them too. It therefore resets
   * its purge watermarks, and counts as behind until repair has raised them all again. Meanwhile
   * streaming adopts no purge watermarks, and moving ranges are repaired only after their movements
   * end.
   *
   * @returns false if the node stops first, or loses rows again
   */
  async regain(): Promise<boolean> {
    const { versions, sight, time } = this.parts
    const moves = sight.record?.moves ?? []
    this.regaining.end()
    const stop = (this.regaining = new Stop())
    const waitFor = async (isDone: () => Promise<boolean>): Promise<void> => {
      // If the store fails, for example on a full disk, try again.
      while (!stop.isOver && !(await isDone().catch(() => false)))
        await time.sleep(REGAIN_LOOK, stop)
    }
    this.catchUp.lacks(true)
    this.answers.leaveRounds()
    await waitFor(async () => {
      await versions.bind([ALL_ROWS], ({ promise }) => ({ promise, floor: 0 }))
      return true
    })
    this.repairer.hasten()
    await waitFor(async () => {
      await this.repairer.refresh()
      const isProved = this.catchUp.provedTo > 0 && !this.repairer.isOutdated
      return isProved && !moves.some(({ id }) => sight.isUnderWay(id))
    })
    if (!stop.isOver) this.catchUp.lacks(false)
    return !stop.isOver
  }

  /** @param rate streaming bytes per second, inbound and outbound; 0 for no limit */
  changePace(rate: number): void {
    this.mover.changePace(rate)
    this.pace.change(rate)
  }

  async close(): Promise<void> {
    this.regaining.end()
    this.repairer.end()
    this.keyValue.close()
    this.mover.close()
    this.player.close()
    this.catchUp.close()
    await this.parts.hints.close()
    await this.parts.rpc.close()
    await this.cleaner.close()
  }
}

/**
 * What an agent knows about its external store: whether it is connected, its ID and its address.
 *
 * The first ID is persisted in the data directory. A store with another ID has lost its data or
 * belongs to another node. It is rejected, because quorums would count its responses for rows that
 * it does not have. Until a store has reported an ID and an epoch, it counts as down: nothing would
 * show that it was emptied, and movements would not wait for it.
 */
import type { StoreStatus } from '../../../../base/store-status.ts'
import type { StoreProgress } from '../../../../client/client.ts'

const NO_PROGRESS: StoreProgress = { streams: [], behind: [] }

export interface StoreIdentity {
  readonly id: string | null
  readonly address: string | null
}

export interface StoreIdentityFile {
  /** The content of the file when the agent started. */
  readonly stored: StoreIdentity
  /** Resolves once the identity is durable. */
  write(identity: StoreIdentity): Promise<void>
}

/** What a store may report about itself. */
export interface StoreReport {
  readonly id: string
  readonly address?: string | undefined
  readonly bytes?: number | undefined
}

export class StoreConnection {
  /** Whether the store counts as down although it is connected. */
  isOutOfService = false
  /** Whether the last ID that was reported differs from the first. */
  isRejected = false
  /** The size of the store's data, if it has reported one since the agent started. */
  bytes: number | undefined
  /** The last report of progress. It ends with the connection. */
  progress: StoreProgress = NO_PROGRESS
  private readonly file: StoreIdentityFile
  private readonly hasEpoch: () => boolean
  private readonly onChange: () => void
  private identity: StoreIdentity
  private persisted: StoreIdentity
  /** The last write of the file. Writes run one at a time. */
  private lastWrite: Promise<unknown> = Promise.resolve()
  private subscriptions = 0

  /**
   * @param hasEpoch whether the node has stored an epoch that the store serves
   * @param onChange called when `status`, `bytes` or `progress` may have changed
   */
  constructor(file: StoreIdentityFile, hasEpoch: () => boolean, onChange: () => void) {
    this.hasEpoch = hasEpoch
    this.file = file
    this.identity = file.stored
    this.persisted = file.stored
    this.onChange = onChange
  }

  get status(): StoreStatus {
    const isUp = this.isConnected && this.identity.id !== null && this.hasEpoch()
    const state = this.isRejected ? 'rejected' : isUp ? 'up' : 'down'
    return { state, address: this.identity.address }
  }

  /** Whether the store counts as down only because no report of its ID and epoch was accepted. */
  get awaitsReport(): boolean {
    return this.isConnected && this.status.state === 'down'
  }

  private get isConnected(): boolean {
    return this.subscriptions > 0 && !this.isOutOfService
  }

  /** Counts the store as connected until the returned function is called. */
  connect(): () => void {
    this.subscriptions++
    this.onChange()
    return () => {
      if (--this.subscriptions === 0) this.progress = NO_PROGRESS
      this.onChange()
    }
  }

  setProgress(progress: StoreProgress): void {
    this.progress = progress
    this.onChange()
  }

  setOutOfService(isOutOfService: boolean): void {
    if (isOutOfService === this.isOutOfService) return
    this.isOutOfService = isOutOfService
    this.onChange()
  }

  /** Updates `isRejected`. */
  checkId(id: string): void {
    this.isRejected = id !== (this.identity.id ?? id)
    this.onChange()
  }

  /** Takes a report whose ID has been checked. Resolves when its ID and address are durable. */
  accept({ id, address, bytes }: StoreReport): Promise<void> {
    this.identity = { id, address: address ?? this.identity.address }
    this.bytes = bytes ?? this.bytes
    this.onChange()
    const write = this.lastWrite.then(() => this.persist())
    this.lastWrite = write.catch(() => undefined)
    return write
  }

  private async persist(): Promise<void> {
    const { identity, persisted } = this
    if (identity.id === persisted.id && identity.address === persisted.address) return
    await this.file.write(identity)
    this.persisted = identity
  }
}

/**
 * Shows a start with `new` the other processes of its program, in whichever directory they run. Such
 * agents do not register for discovery, so each holds a numbered mark of the machine, with labels.
 * A mark is taken before the others are looked for, so at least one of two starts sees the other.
 */
import { randomUUID } from 'node:crypto'
import { filterAsync } from '../system/filter-async.ts'
import { claimMark, hasMark, setMarks } from './cluster-mark.ts'
import { MAX_LOCAL_AGENTS } from './registrations.ts'

/** A reload starts another process. Agents of this one are separate on purpose, as in a test. */
const THIS_PROCESS = `process ${randomUUID()}`
const HAS_PEERS = 'peers'

export interface Predecessor {
  /** Undefined while it starts. */
  readonly port: number | undefined
  /** Whether its ring outlasts it, in other members. */
  readonly hasPeers: boolean
}

interface Labels {
  readonly port?: number
  readonly ringId?: string | undefined
  readonly hasPeers?: boolean
}

export class ProgramClaim {
  private readonly slots: readonly string[]
  private held: { readonly slot: string; readonly release: () => void } | undefined
  private labels: Labels
  /** What removes each label that is set. */
  private readonly marks = new Map<string, Promise<() => void>>()

  /** @param ringId that of the stored ring */
  constructor(program: string, ringId: string | undefined) {
    this.slots = Array.from({ length: MAX_LOCAL_AGENTS }, (_, i) => `new ${program} ${i}`)
    this.labels = { ringId }
  }

  /**
   * Returns a process that does not have this agent's ring. Of two that see each other, the one
   * with the lower number keeps its mark, so that it goes first.
   *
   * @param firstPort the port of the first agent on this machine
   */
  async findPredecessor(firstPort: number): Promise<Predecessor | undefined> {
    await this.take()
    const { ringId } = this.labels
    const has = async (slot: string, label = '') => (await hasMark(slot, label)) === true
    const [other] = await filterAsync(this.slots, async (slot) => {
      if (!(await has(slot)) || slot === this.held?.slot || (await has(slot, THIS_PROCESS)))
        return false
      return ringId === undefined || !(await has(slot, `ring ${ringId}`))
    })
    if (other === undefined) return undefined
    if (this.slots.indexOf(other) < this.slots.indexOf(this.held?.slot ?? '')) await this.release()
    const ports = this.slots.map((_, i) => firstPort + i)
    const [port] = await filterAsync(ports, (each) => has(other, `port ${each}`))
    return { port, hasPeers: await has(other, HAS_PEERS) }
  }

  /** Never rejects. */
  async update(changed: Labels): Promise<void> {
    this.labels = { ...this.labels, ...changed }
    const { port, ringId, hasPeers = false } = this.labels
    const slot = this.held?.slot
    const all = [
      THIS_PROCESS,
      port && `port ${port}`,
      ringId && `ring ${ringId}`,
      hasPeers && HAS_PEERS,
    ]
    const wanted = slot === undefined ? [] : all.filter((each) => typeof each === 'string')
    const outdated = [...this.marks].filter(([label]) => !wanted.includes(label))
    for (const [label] of outdated) this.marks.delete(label)
    for (const label of wanted)
      if (!this.marks.has(label)) this.marks.set(label, setMarks([slot ?? ''], label))
    await Promise.all(this.marks.values())
    for (const remove of await Promise.all(outdated.map(([, removal]) => removal))) remove()
  }

  /** The labels go first, so that the next holder of the mark can set its own. */
  async release(): Promise<void> {
    const { held } = this
    this.held = undefined
    await this.update({})
    held?.release()
  }

  private async take(): Promise<void> {
    for (const slot of this.slots) {
      if (this.held !== undefined) break
      const release = await claimMark(slot)
      this.held = release && { slot, release }
    }
    await this.update({})
  }
}

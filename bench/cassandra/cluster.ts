/** The processes of one cluster, and the ring on which they are expected to agree. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { Processes } from '../processes.ts'
import { getHost, SEEDS, type NodeName, type System } from './system.ts'

export const STEP_TIMEOUT_MS = 180_000
/** A longer wait is polled less often, because each poll costs the nodes CPU time. */
const POLL_INTERVAL = { minMs: 50, fractionOfWait: 0.01 }

export class Cluster {
  readonly system: System
  /** The expected members of the ring, in the order in which they joined. */
  readonly members = new Map<NodeName, 'up' | 'down'>()
  readonly processes = new Processes<NodeName>('.')

  constructor(system: System) {
    this.system = system
  }

  get liveNodes(): NodeName[] {
    return [...this.members.keys()].filter((node) => this.members.get(node) === 'up')
  }

  /** Starts or restarts a node. */
  start(node: NodeName): void {
    this.processes.start(node, this.system.prepareNode(node))
    this.members.set(node, 'up')
  }

  form(): Promise<number> {
    return this.timeChange(() => {
      for (const node of SEEDS) this.start(node)
    })
  }

  /**
   * Returns the seconds until every live node serves clients and shows the expected members.
   * @param change causes the change, and updates `members`
   */
  async timeChange(change: () => void): Promise<number> {
    const startedAt = performance.now()
    const elapsedMs = (): number => performance.now() - startedAt
    change()
    for (;;) {
      const exited = this.liveNodes.find((node) => this.processes.hasExited(node))
      if (exited !== undefined) {
        this.members.delete(exited)
        throw new Error(this.processes.describeExit(exited))
      }
      const disagreement = await this.findDisagreement()
      if (disagreement === undefined) return elapsedMs() / 1000
      if (elapsedMs() > STEP_TIMEOUT_MS) throw new Error(`timed out, and ${disagreement}`)
      await sleep(Math.max(POLL_INTERVAL.minMs, elapsedMs() * POLL_INTERVAL.fractionOfWait))
    }
  }

  /** Describes the first live node that does not show the expected members. */
  private async findDisagreement(): Promise<string | undefined> {
    const expected = new Map([...this.members].map(([node, state]) => [getHost(node), state]))
    for (const node of this.liveNodes) {
      try {
        const view = await this.system.readView(node)
        if (view === undefined) return `${node} does not serve clients`
        if (!isDeepStrictEqual(view, expected)) return `${node} shows ${JSON.stringify([...view])}`
      } catch (error) {
        return `${node} does not respond: ${errorMessage(error)}`
      }
    }
    return undefined
  }
}

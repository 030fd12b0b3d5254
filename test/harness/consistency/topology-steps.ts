/**
 * Changes the topology while clients read and write: nodes join, leave, are killed and replaced,
 * and crash as source or target of streaming. Each step ends when all live agents report a settled
 * ring.
 */
import { parseApiUrl, callAgent } from '../../../src/cli/client/api.ts'
import { listLocalAgents } from '../../../src/cli/client/local-agents.ts'
import type { CommandResult, LiveCluster } from '../live-cluster.ts'
import { until as awaited } from '../until.ts'

export const stepNames = [
  'join',
  'replace',
  'leave',
  'source dies',
  'joiner dies',
  'remove',
] as const

const EPOCHS_PER_MOVE = 3

export type StepName = (typeof stepNames)[number]

export class TopologyDriver {
  private readonly cluster: LiveCluster
  /** Ring members, oldest first, including those that are down. */
  private members: string[]
  private readonly down = new Set<string>()

  constructor(cluster: LiveCluster, agents: number) {
    this.cluster = cluster
    this.members = Array.from({ length: agents }, (_, i) => `n${i + 1}`)
  }

  /** Names of the members that are up. */
  get up(): string[] {
    return this.members.filter((name) => !this.down.has(name))
  }

  /**
   * Runs a step and waits for the ring to settle.
   * @returns a description of the step
   */
  async runStep(step: StepName): Promise<string> {
    const description = await this.applyStep(step)
    await this.waitUntilSettled()
    return description
  }

  /** Waits until all live agents report a settled ring with the expected number of members. */
  async waitUntilSettled(): Promise<void> {
    const count = this.members.length
    await until(`a ring of ${count}`, async () => {
      const responses = await Promise.all(this.up.map((name) => this.cluster.status(name)))
      return responses.every(({ nodes, settled, epoch }) => {
        const normal = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
        return epoch !== null && settled && normal.length === count
      })
    })
  }

  /** Waits until every agent has deleted the ranges that it no longer owns. */
  async waitForCleanup(): Promise<void> {
    await until('obsolete ranges are deleted', async () => {
      const responses = await Promise.all(this.up.map((name) => this.fetchMoves(name)))
      const [first] = responses
      return responses.every(({ epoch, cleaned }) => epoch === first?.epoch && cleaned === epoch)
    })
  }

  /**
   * Runs a murmur command.
   * @throws {Error} if it fails
   */
  async runCommand(...args: readonly string[]): Promise<CommandResult> {
    const result = await this.cluster.murmur(...args)
    if (result.code !== 0) throw new Error(`murmur ${args.join(' ')}: ${result.out}${result.err}`)
    return result
  }

  private async applyStep(step: StepName): Promise<string> {
    const [oldest = ''] = this.members
    switch (step) {
      case 'join':
        return `${await this.join()} joins`
      case 'replace': {
        await this.kill(oldest)
        const replacement = await this.join('--replace', oldest)
        this.dropMember(oldest)
        return `${oldest} is killed, ${replacement} replaces it`
      }
      case 'leave':
        // Clients keep using the agent until it has left, so they also see it shut down.
        await this.runCommand('decommission', oldest)
        this.dropMember(oldest)
        return `${oldest} is decommissioned`
      case 'source dies': {
        const [name] = await Promise.all([this.join(), this.restartDuringMove(oldest)])
        return `${name} joins; ${oldest} is killed meanwhile, and started again`
      }
      case 'joiner dies': {
        const name = this.nextName()
        // `local add` may fail because its agent was killed. The move resumes after the restart.
        const joining = this.join().catch(() => this.members.push(name))
        await Promise.all([joining, this.restartDuringMove(name)])
        return `${name} joins, is killed meanwhile, and started again`
      }
      case 'remove':
        await this.kill(oldest)
        await until('a removal', async () => {
          return (await this.cluster.murmur('remove', oldest)).code === 0
        })
        this.dropMember(oldest)
        return `${oldest} is killed and removed`
    }
  }

  private async join(...flags: readonly string[]): Promise<string> {
    const name = this.nextName()
    await this.runCommand('local', 'add', ...(flags.length === 0 ? [] : ['--', ...flags]))
    this.members.push(name)
    return name
  }

  private nextName(): string {
    return `n${listLocalAgents(this.cluster.dir).length + 1}`
  }

  private async kill(name: string): Promise<void> {
    this.down.add(name)
    await this.runCommand('local', 'kill', name)
  }

  private async restart(name: string): Promise<void> {
    await this.runCommand('local', 'restart', name)
    this.down.delete(name)
  }

  /** Kills the agent during streaming, and restarts it. */
  private async restartDuringMove(name: string): Promise<void> {
    await this.waitForMove()
    await this.kill(name)
    await this.restart(name)
  }

  private dropMember(name: string): void {
    this.members = this.members.filter((other) => other !== name)
    this.down.delete(name)
  }

  /**
   * Waits until a move is streaming, or has already finished between two polls on a busy machine.
   */
  private async waitForMove(): Promise<void> {
    const [first = ''] = this.up
    let startEpoch: number | undefined
    await until('a movement', async () => {
      const { moves, epoch } = await this.fetchMoves(first)
      startEpoch ??= epoch ?? 0
      return (
        moves.some(({ stage }) => stage === 'prepare') ||
        (epoch ?? 0) >= startEpoch + EPOCHS_PER_MOVE
      )
    })
  }

  private fetchMoves(name: string) {
    const api = listLocalAgents(this.cluster.dir).find((agent) => agent.name === name)?.api ?? ''
    return callAgent(parseApiUrl(api), 'GET /v1/moves', {})
  }
}

/** Polls until the condition is true. A rejected promise counts as false. */
export function until(description: string, condition: () => Promise<boolean>): Promise<void> {
  return awaited(() => condition().catch(() => false), description)
}

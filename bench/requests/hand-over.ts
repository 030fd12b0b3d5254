/** Measures how soon a waiter gets a lock after its holder exits, for several kinds of exit. */
import { once } from 'node:events'
import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { deferred } from '../../src/agent/system/deferred.js'
import type { Agent } from '../../src/index.js'
import type { Figure } from './figure.js'
import { VoterCluster } from './voters.js'

/** Repetitions of each kind of exit. */
const ROUNDS = 3
/** The agent that the holding client connects to. */
const HOLDER_AGENT = 'n3'
/** The child of `murmur lock`. Prints its PID at startup, and the time when it receives SIGTERM. */
const CHILD_SCRIPT =
  "process.on('SIGTERM', () => { console.log(Date.now()); process.exit() }); " +
  'setInterval(() => {}, 1000); console.log(process.pid)'

export async function benchLockHandover(): Promise<Figure[]> {
  const voters = new VoterCluster()
  try {
    await voters.start()
    const waiter = await voters.addClientAgent('next')
    const bench = new HandoverBench(voters, waiter)
    const measureFigure = async (what: string, maxMillis: number, work: () => Promise<number>) => {
      const ours: number[] = []
      for (let round = 0; round < ROUNDS; round++) ours.push(await work())
      return { what: `the next owner after ${what}`, unit: 'ms', ours, bar: { most: maxMillis } }
    }
    return [
      await measureFigure('the child of `murmur lock` ended', 100, () => bench.measureChildExit()),
      await measureFigure('a client died, with its child', 2100, () => bench.measureClientCrash()),
      await measureFigure('an agent had SIGTERM', 100, () => bench.measureAgentStop()),
      await measureFigure('a host died (ttl 10 s)', 11_000, () => bench.measureHostCrash()),
      await measureFigure('an agent was drained', 100, () => bench.measureAgentDrain()),
    ]
  } finally {
    await voters.close()
  }
}

/** A `murmur lock` process that holds a lock. */
interface Client {
  readonly command: ChildProcess
  /** PID of the command's child process. */
  readonly pid: number
  /** Reads the child's next output line as a number. */
  readonly readLine: () => Promise<number>
}

class HandoverBench {
  private readonly voters: VoterCluster
  private readonly waiter: Agent
  private count = 0

  constructor(voters: VoterCluster, waiter: Agent) {
    this.voters = voters
    this.waiter = waiter
  }

  measureChildExit(): Promise<number> {
    return this.measureWithClient(({ pid }) => {
      process.kill(pid, 'SIGKILL')
      return Date.now()
    })
  }

  measureClientCrash(): Promise<number> {
    return this.measureWithClient(({ command, pid }) => {
      command.kill('SIGKILL')
      process.kill(pid, 'SIGKILL')
      return Date.now()
    })
  }

  /** Measured from the moment the holder's abort signal fires. */
  async measureAgentDrain(): Promise<number> {
    const name = this.nextLockName()
    const agent = await this.voters.addClientAgent('drained')
    const lock = await agent.lock(name)
    const aborted = once(lock.signal, 'abort').then(() => Date.now())
    let stopped: Promise<void> | undefined
    const elapsed = await this.measureHandover(name, async () => {
      stopped = agent.stop('drain')
      const ended = await aborted
      void lock.release()
      return ended
    })
    await stopped
    return elapsed
  }

  /** Measured from the moment the client's child receives SIGTERM. */
  async measureAgentStop(): Promise<number> {
    let ended: Promise<void> | undefined
    const elapsed = await this.measureWithClient(({ readLine }) => {
      ended = this.voters.stopVoter(HOLDER_AGENT, 'SIGTERM')
      return readLine()
    })
    await ended
    await this.voters.startVoter(HOLDER_AGENT)
    return elapsed
  }

  /** Kills the client, its child and its agent, which is one of the three lock voters. */
  async measureHostCrash(): Promise<number> {
    const elapsed = await this.measureWithClient(({ command, pid }) => {
      command.kill('SIGKILL')
      process.kill(pid, 'SIGKILL')
      void this.voters.stopVoter(HOLDER_AGENT, 'SIGKILL')
      return Date.now()
    })
    await this.voters.startVoter(HOLDER_AGENT)
    return elapsed
  }

  private async measureWithClient(
    end: (client: Client) => Promise<number> | number,
  ): Promise<number> {
    const name = this.nextLockName()
    const client = await this.startClient(name)
    return this.measureHandover(name, () => end(client))
  }

  /**
   * @param end stops the holder and returns the time at which it stopped
   * @returns the milliseconds from that time until the waiter has the lock
   */
  private async measureHandover(
    name: string,
    end: () => Promise<number> | number,
  ): Promise<number> {
    const isWaiting = deferred<undefined>()
    const granted = this.waiter.lock(name, { onWaiting: () => isWaiting.resolve(undefined) })
    granted.catch(() => undefined)
    await isWaiting.promise
    const ended = await end()
    const lock = await granted
    const elapsed = Date.now() - ended
    await lock.release()
    return elapsed
  }

  private async startClient(name: string): Promise<Client> {
    const work = [process.execPath, '-e', CHILD_SCRIPT]
    const command = this.voters.spawnCli(
      'lock',
      name,
      '--api',
      this.voters.apiAddress(HOLDER_AGENT),
      '--',
      ...work,
    )
    if (command.stdout === null) throw new Error('the command has no stdout pipe')
    const lines = createInterface({ input: command.stdout })[Symbol.asyncIterator]()
    const readLine = async (): Promise<number> => {
      const measureFigure = await lines.next()
      if (measureFigure.done === true) throw new Error(`murmur lock ${name} ended`)
      return Number(measureFigure.value)
    }
    return { command, pid: await readLine(), readLine }
  }

  private nextLockName(): string {
    return `lock-${++this.count}`
  }
}

/** Measures how soon a waiter gets a lock after its holder exits, for several kinds of exit. */
import { once } from 'node:events'
import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { deferred } from '../../src/agent/system/deferred.js'
import type { Agent } from '../../src/index.js'
import type { Figure } from './figure.js'
import { Voters } from './voters.js'

/** Repetitions of each kind of exit. */
const ROUNDS = 3
/** The agent that the holding client connects to. */
const AT = 'n3'
/** The child of `murmur lock`. Prints its PID at startup, and the time when it receives SIGTERM. */
const WORK =
  "process.on('SIGTERM', () => { console.log(Date.now()); process.exit() }); " +
  'setInterval(() => {}, 1000); console.log(process.pid)'

export async function handOvers(): Promise<Figure[]> {
  const voters = new Voters()
  try {
    await voters.start()
    const next = await voters.join('next')
    const bench = new HandOvers(voters, next)
    const line = async (what: string, most: number, work: () => Promise<number>) => {
      const ours: number[] = []
      for (let round = 0; round < ROUNDS; round++) ours.push(await work())
      return { what: `the next owner after ${what}`, unit: 'ms', ours, bar: { most } }
    }
    return [
      await line('the child of `murmur lock` ended', 100, () => bench.childEnds()),
      await line('a client died, with its child', 2100, () => bench.clientDies()),
      await line('an agent had SIGTERM', 100, () => bench.agentStops()),
      await line('a host died (ttl 10 s)', 11_000, () => bench.hostDies()),
      await line('an agent was drained', 100, () => bench.agentDrains()),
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
  readonly said: () => Promise<number>
}

class HandOvers {
  private readonly voters: Voters
  private readonly next: Agent
  private count = 0

  constructor(voters: Voters, next: Agent) {
    this.voters = voters
    this.next = next
  }

  childEnds(): Promise<number> {
    return this.afterClient(({ pid }) => {
      process.kill(pid, 'SIGKILL')
      return Date.now()
    })
  }

  clientDies(): Promise<number> {
    return this.afterClient(({ command, pid }) => {
      command.kill('SIGKILL')
      process.kill(pid, 'SIGKILL')
      return Date.now()
    })
  }

  /** Measured from the moment the holder's abort signal fires. */
  async agentDrains(): Promise<number> {
    const name = this.name()
    const agent = await this.voters.join('drained')
    const lock = await agent.lock(name)
    const aborted = once(lock.signal, 'abort').then(() => Date.now())
    let stopped: Promise<void> | undefined
    const took = await this.afterwards(name, async () => {
      stopped = agent.stop('drain')
      const ended = await aborted
      void lock.release()
      return ended
    })
    await stopped
    return took
  }

  /** Measured from the moment the client's child receives SIGTERM. */
  async agentStops(): Promise<number> {
    let ended: Promise<void> | undefined
    const took = await this.afterClient(({ said }) => {
      ended = this.voters.end(AT, 'SIGTERM')
      return said()
    })
    await ended
    await this.voters.run(AT)
    return took
  }

  /** Kills the client, its child and its agent, which is one of the three lock voters. */
  async hostDies(): Promise<number> {
    const took = await this.afterClient(({ command, pid }) => {
      command.kill('SIGKILL')
      process.kill(pid, 'SIGKILL')
      void this.voters.end(AT, 'SIGKILL')
      return Date.now()
    })
    await this.voters.run(AT)
    return took
  }

  private async afterClient(end: (client: Client) => Promise<number> | number): Promise<number> {
    const name = this.name()
    const client = await this.client(name)
    return this.afterwards(name, () => end(client))
  }

  /**
   * @param end stops the holder and returns the time at which it stopped
   * @returns the milliseconds from that time until the waiter has the lock
   */
  private async afterwards(name: string, end: () => Promise<number> | number): Promise<number> {
    const waits = deferred<undefined>()
    const granted = this.next.lock(name, { onWaiting: () => waits.resolve(undefined) })
    granted.catch(() => undefined)
    await waits.promise
    const ended = await end()
    const lock = await granted
    const took = Date.now() - ended
    await lock.release()
    return took
  }

  private async client(name: string): Promise<Client> {
    const work = [process.execPath, '-e', WORK]
    const command = this.voters.murmur('lock', name, '--api', this.voters.api(AT), '--', ...work)
    if (command.stdout === null) throw new Error('the command has no stdout pipe')
    const lines = createInterface({ input: command.stdout })[Symbol.asyncIterator]()
    const said = async (): Promise<number> => {
      const line = await lines.next()
      if (line.done === true) throw new Error(`murmur lock ${name} ended`)
      return Number(line.value)
    }
    return { command, pid: await said(), said }
  }

  private name(): string {
    return `lock-${++this.count}`
  }
}

/**
 * Takes real processes through a deployment. It demands that no lock has two holders, that no row
 * disappears, and that an instance leads once a majority of the voters runs.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { Client } from '../../../src/client/client.ts'
import { until } from '../../harness/until.ts'
import { MAX_INSTANCES, type Deployment, type Step } from './draw.ts'
import { APPLICATION, Instance, JOURNAL_FILE, type ReportedRing } from './instance.ts'

const KEYS = Array.from({ length: 8 }, (_, index) => `order-${index}`)

/** The `dist` folders of two builds. */
interface Builds {
  readonly current: string
  readonly released: string
}

export class DeploymentRun {
  private readonly folder = mkdtempSync(join(tmpdir(), 'deployment-'))
  private readonly deployment: Deployment
  private readonly builds: Builds
  private readonly started: Instance[] = []
  /** Oldest first. */
  private running: Instance[] = []

  constructor(deployment: Deployment, builds: Builds) {
    this.deployment = deployment
    this.builds = builds
  }

  /** @throws {Error} at the first violation */
  async run(): Promise<void> {
    const { scripts, steps, isUpgrade, isEphemeral } = this.deployment
    try {
      this.write('package.json', '{ "name": "shop" }')
      this.write(JOURNAL_FILE, '')
      for (const script of scripts) this.write(script, APPLICATION)
      await this.startMany(this.deployment, isUpgrade ? this.builds.released : this.builds.current)
      await this.completeRing()
      if (!isEphemeral) await this.writeRows()
      // An ephemeral voter cannot pass on its vote before its new ring grants locks.
      await this.checkService()
      for (const step of steps) {
        console.log(JSON.stringify(step))
        await this.apply(step)
        await this.checkService()
      }
      await this.completeRing()
      await this.checkService()
    } catch (error) {
      for (const { child, hasExited, report, stderr } of this.started)
        console.error(JSON.stringify({ pid: child.pid, hasExited, report, stderr }))
      throw error
    } finally {
      await Promise.all(this.started.map((each) => each.stop('SIGKILL')))
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  private async apply(step: Step): Promise<void> {
    const target = this.running[step.target % this.running.length]
    assert(target)
    switch (step.kind) {
      case 'start':
        if (this.running.length < MAX_INSTANCES) await this.start()
        return
      case 'restart':
        await this.stop([target], step.isCrash)
        await this.startOverIfStillMember(target)
        return this.start()
      case 'reload':
        await this.start()
        await this.stop([target], false)
        return this.startOverIfStillMember(target)
      case 'full stop': {
        const order = step.stopOrder === 'newest first' ? this.running.toReversed() : this.running
        const groups = step.stopOrder === 'at once' ? [order] : order.map((each) => [each])
        for (const group of groups) await this.stop(group, step.isCrash)
        return this.startMany(step)
      }
      case 'decommission':
        return this.decommission(target, step)
    }
  }

  private async start(dist = this.builds.current): Promise<void> {
    const { scripts, isEphemeral } = this.deployment
    const script = scripts[this.started.length % scripts.length] ?? ''
    const instance = new Instance(this.folder, script, dist, {
      cluster: 'shop',
      expect: 1,
      ...(isEphemeral ? { ephemeral: true, api: 'off' } : { kv: true, api: '127.0.0.1:0' }),
      ...(scripts.length > 1 && { application: 'shop' }),
    })
    this.started.push(instance)
    this.running.push(instance)
    await this.waitFor('an instance starts', () => instance.report !== undefined)
  }

  private async startMany(
    { count, startsAtOnce }: Deployment | Step,
    dist?: string,
  ): Promise<void> {
    if (startsAtOnce) await Promise.all(Array.from({ length: count }, () => this.start(dist)))
    else for (let i = 0; i < count; i++) await this.start(dist)
  }

  private async stop(instances: readonly Instance[], isCrash: boolean): Promise<void> {
    this.running = this.running.filter((each) => !instances.includes(each))
    await Promise.all(instances.map((each) => each.stop(isCrash ? 'SIGKILL' : 'SIGTERM')))
    this.checkTerms()
  }

  /**
   * An ephemeral instance has 3 s to pass on its votes, which a busy machine can miss. Its ring may
   * then never have a majority again. This exemption is printed, so that it can be counted.
   */
  private async startOverIfStillMember({ report }: Instance): Promise<void> {
    const isMember = report?.ring?.members.includes(report.hostId) === true
    if (!this.deployment.isEphemeral || !isMember || this.running.length === 0) return
    console.log(JSON.stringify({ exemption: 'unfinished handover' }))
    await this.stop(this.running, false)
    await this.start()
  }

  private async decommission(target: Instance, { deletesDirectory }: Step): Promise<void> {
    if (this.running.length === 1) await this.start()
    await this.completeRing()
    this.running = this.running.filter((each) => each !== target)
    await target.decommission()
    await this.startOverIfStillMember(target)
    const hostId = target.report?.hostId ?? ''
    await this.waitFor('the others learn of a decommission', () =>
      this.running.every(({ report }) => report?.ring?.members.includes(hostId) === false),
    )
    if (!deletesDirectory) return
    for (const path of readdirSync(this.folder).map((name) => join(this.folder, name)))
      if ((await readNodeManifest(path))?.hostId === hostId) rmSync(path, { recursive: true })
  }

  /** The newest ring that a running instance has. */
  private get ring(): ReportedRing | undefined {
    const rings = this.running.flatMap(({ report }) => report?.ring ?? [])
    return rings.toSorted((a, b) => b.epoch - a.epoch)[0]
  }

  private readonly isRunning = (hostId: string): boolean =>
    this.running.some(({ report }) => report?.hostId === hostId)

  /** Starts an instance, which must take the directory of a stopped one. */
  private async startStoppedNode(): Promise<void> {
    const known = this.started.map(({ report }) => report?.hostId)
    await this.start()
    assert(known.includes(this.running.at(-1)?.report?.hostId), 'a data directory stays unused')
  }

  /** Starts the members that are down, and waits until the ring consists of the running instances. */
  private completeRing(): Promise<void> {
    return this.waitFor('all instances are in one stable ring', async () => {
      if (!this.deployment.isEphemeral && this.ring?.members.every(this.isRunning) === false)
        await this.startStoppedNode()
      return this.running.every(
        ({ report }) =>
          report?.ring?.members.length === this.running.length &&
          report.ring.members.every(this.isRunning) &&
          report.ring.voterSets.length === 1 &&
          !report.ring.isMoving,
      )
    })
  }

  /** While voters with disks lack a majority, starts more instances, as the manual advises. */
  private async checkService(): Promise<void> {
    const { isEphemeral } = this.deployment
    const { length } = this.readJournal()
    const hasMajority = (voters: readonly string[]): boolean =>
      voters.filter(this.isRunning).length > voters.length / 2
    await this.waitFor('an instance leads', async () => {
      if (!isEphemeral && !this.ring?.voterSets.every(hasMajority)) await this.startStoppedNode()
      return this.readJournal().length > length
    })
    if (!isEphemeral) await this.waitFor('the rows can be read', () => this.checkRows())
  }

  private async writeRows(): Promise<void> {
    const client = new Client({ agents: this.running[0]?.report?.api ?? '' })
    await client.ensureKeyspace('shop', { dc1: Math.min(3, this.running.length) })
    for (const key of KEYS)
      await this.waitFor('a row is written', () =>
        client.put('shop', key, key, { level: 'ALL' }).then(
          () => true,
          () => false,
        ),
      )
  }

  /** Returns whether every read succeeded. One may fail while a member is down, but none may be wrong. */
  private async checkRows(): Promise<boolean> {
    const reads = this.running.flatMap(({ report }) => {
      const client = new Client({ agents: report?.api ?? '' })
      return KEYS.map(async (key) => {
        const row = await client.get('shop', key, { level: 'ONE' }).catch(() => undefined)
        if (row !== undefined) assert.equal(row.value, key, 'a row has disappeared')
        return row !== undefined
      })
    })
    return (await Promise.all(reads)).every(Boolean) || !this.ring?.members.every(this.isRunning)
  }

  /** Each new leader has a higher token, so two that work at once, or a second ring, break the order. */
  private checkTerms(): void {
    const terms = this.readJournal().filter((line, index, all) => line !== all[index - 1])
    const tokens = terms.map((line) => BigInt(line.split(' ')[1] ?? ''))
    const isRising = tokens.every((token, index) => token > (tokens[index - 1] ?? -1n))
    assert(isRising, `a lock has two holders, or its token fell: ${terms.join(', ')}`)
  }

  private waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return until(async () => {
      const holds = await condition()
      assert(!this.running.some(({ hasExited }) => hasExited), 'an instance has exited by itself')
      this.checkTerms()
      return holds
    }, what)
  }

  private readJournal(): string[] {
    return readFileSync(join(this.folder, JOURNAL_FILE), 'utf8').split('\n').slice(0, -1)
  }

  private write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text)
  }
}

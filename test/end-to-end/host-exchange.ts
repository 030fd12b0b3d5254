/**
 * Follows the manual's procedure "Exchange a host" with real agents while clients read and write:
 * for one host of three, and for a whole rack of a ring of nine. Exits with 1 if a request fails, a
 * row is lost or stale, or a node other than the new ones gains or loses a range.
 *
 *   node test/end-to-end/host-exchange.ts [--rows 20000] [--seed 1]
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect, isDeepStrictEqual, parseArgs } from 'node:util'
import { Random } from '../../src/base/random.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { WorkloadClient } from '../harness/consistency/client.ts'
import { readValuesAtAll } from '../harness/consistency/consistency-run.ts'
import { Ledger } from '../harness/consistency/ledger.ts'
import { TopologyDriver, until } from '../harness/consistency/topology-steps.ts'
import { ensureBuilt, freeBasePort, LiveCluster, waitForExit } from '../harness/live-cluster.ts'

const { values } = parseArgs({
  options: { rows: { type: 'string', default: '20000' }, seed: { type: 'string', default: '1' } },
})
const COMMAND_TIMEOUT_MS = 300_000
const CLIENTS = 3
const CLIENT_PAUSE_MS = 20
const READ_BATCH_ROWS = 500
const RACK_SIZE = 3

/** The first rack is the default one. */
function getRack(index: number): string {
  return `rack${1 + Math.floor(index / RACK_SIZE)}`
}

class Exchange {
  private readonly cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
  private readonly ledger = new Ledger(Number(values.rows), 200)
  private readonly size: number
  private readonly driver: TopologyDriver

  constructor(racks: number) {
    this.size = racks * RACK_SIZE
    this.driver = new TopologyDriver(this.cluster, this.size)
  }

  /** Exchanges this many hosts of the last rack. @returns what went wrong */
  async run(count: number): Promise<string[]> {
    const { cluster, ledger } = this
    try {
      await this.bootstrap()
      const names = Array.from({ length: this.size }, (_, i) => `n${i + 1}`)
      const old = names.slice(-count)
      const rack = getRack(this.size - 1)
      const staying = names.filter((name) => !old.includes(name))
      const before = await this.listOwnership(staying)
      await this.underLoad(staying, () => this.exchange(old, rack))
      if (!isDeepStrictEqual(await this.listOwnership(staying), before))
        ledger.violations.push('the ownership of the other nodes has changed')
      await this.readAll()
    } catch (error) {
      ledger.violations.push(inspect(error))
    }
    await cluster.close()
    return ledger.violations
  }

  private async bootstrap(): Promise<void> {
    const { cluster, driver, ledger } = this
    const size = String(RACK_SIZE)
    const flags = ['-n', size, '--expect', size, '--base-port', String(await freeBasePort())]
    await driver.runCommand(
      'local',
      'up',
      ...flags,
      '--detach',
      '--',
      '--kv',
      '--min-free-disk',
      '1',
    )
    for (let i = RACK_SIZE; i < this.size; i++)
      await driver.runCommand('local', 'add', '--', '--rack', getRack(i))
    await driver.waitUntilSettled()
    await driver.runCommand('keyspace', 'create', 'shop', '--replication', 'dc1=3')
    const lines = ledger.keys.map(
      (key, row) => `${key},${ledger.formatValue(row, ledger.beginWrite(row))}`,
    )
    writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
    await driver.runCommand('kv', 'import', 'shop', 'rows.csv')
    ledger.keys.forEach((_, row) => ledger.recordAck(row, 1, 'QUORUM'))
  }

  private async exchange(old: readonly string[], rack: string): Promise<void> {
    const { cluster, driver } = this
    const fetchMoves = () => callAgent(cluster.url('n1'), 'GET /v1/moves', {})
    await driver.runCommand('config', 'set', 'batchWindow', '3600', '--wait')
    // `local add` ends only once its agent has joined.
    const joins: Promise<unknown>[] = []
    while (joins.length < old.length) {
      const count = joins.push(waitForExit(cluster.start('local', 'add', '--', '--rack', rack)))
      await until('a pending join', async () => (await fetchMoves()).intents.length === count)
    }
    console.log((await driver.runCommand('decommission', ...old, '--dry-run')).out)
    await driver.runCommand('decommission', ...old)
    await driver.runCommand('config', 'reset', 'batchWindow', '--wait')
    await Promise.all(joins)
    await until('the end of the exchange', async () => {
      const { nodes } = await cluster.status('n1')
      const normal = nodes.filter(({ state }) => state === 'normal').map(({ name }) => name)
      return normal.length === this.size && old.every((name) => !normal.includes(name))
    })
  }

  private async underLoad(agents: readonly string[], work: () => Promise<void>): Promise<void> {
    const { cluster, ledger } = this
    const urls = agents.map((name) => cluster.url(name))
    const clients = Array.from({ length: CLIENTS }, (_, clientIndex) => {
      const random = Random.from(Number(values.seed)).fork(`client ${clientIndex}`)
      const options = { ledger, clientIndex, clientCount: CLIENTS, pause: CLIENT_PAUSE_MS }
      return new WorkloadClient({ ...options, random, urls: () => urls })
    })
    const running = clients.map((client) => client.run())
    await work().finally(() => clients.forEach((client) => client.stop()))
    await Promise.all(running)
    for (const { failures, counts } of clients) {
      console.log(counts)
      for (const [code, times] of failures) ledger.violations.push(`${times} times: ${code}`)
    }
  }

  private async listOwnership(names: readonly string[]): Promise<unknown[]> {
    const { nodes } = await this.cluster.status('n1')
    return names.map((name) => nodes.find((node) => node.name === name)?.owns)
  }

  private async readAll(): Promise<void> {
    const { cluster, ledger } = this
    for (let from = 0; from < ledger.keys.length; from += READ_BATCH_ROWS) {
      const keys = ledger.keys.slice(from, from + READ_BATCH_ROWS)
      const texts = await readValuesAtAll(cluster.url('n1'), keys)
      if (texts === undefined) ledger.violations.push(`rows from ${from} on are refused at ALL`)
      texts?.forEach((text, i) => ledger.recordRead(from + i, ledger.minVersion(from + i), text))
    }
  }
}

await ensureBuilt()
const violations = [...(await new Exchange(1).run(1)), ...(await new Exchange(3).run(3))]
for (const each of violations.slice(0, 20)) console.log(`WRONG: ${each}`)
if (violations.length === 0) console.log('No rows lost or stale, and no requests failed.')
process.exitCode = violations.length === 0 ? 0 : 1

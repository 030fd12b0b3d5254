/**
 * A write load for the PostgreSQL tests: one psql client per server, whether or not that server is
 * the primary.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Host } from '../../../examples/postgresql/hosts.js'

export interface AcknowledgedWrite {
  readonly by: string
  readonly row: number
  readonly at: number
}

/** The delay between two inserts of one client. */
const WRITE_INTERVAL_MS = 30
const WRITE_TIMEOUT_MS = 2000
/** Long, because the two standbys reject every write and each attempt spawns a process. */
const RECONNECT_DELAY_MS = 1000

export class Writers {
  /** The acknowledged writes, oldest first. */
  readonly written: AcknowledgedWrite[] = []
  private readonly hosts: readonly Host[]
  private readonly clients = new Set<ChildProcess>()
  private lastRow = 0
  private isStopped = false

  constructor(hosts: readonly Host[]) {
    this.hosts = hosts
  }

  start(): void {
    for (const host of this.hosts) this.connect(host)
  }

  /** Returns the rows that are stored on the host's server. */
  async selectRows(host: Host): Promise<readonly number[]> {
    const client = spawnPsql(host)
    const rows: number[] = []
    client.stdin?.end('select n from written;\n')
    if (client.stdout !== null)
      for await (const line of createInterface({ input: client.stdout })) rows.push(Number(line))
    return rows
  }

  stop(): void {
    this.isStopped = true
    for (const client of this.clients) client.kill('SIGKILL')
  }

  private connect(host: Host): void {
    if (this.isStopped) return
    const client = spawnPsql(host)
    this.clients.add(client)
    let timeout: NodeJS.Timeout | undefined
    const write = (): void => {
      timeout = setTimeout(() => client.kill('SIGKILL'), WRITE_TIMEOUT_MS)
      client.stdin?.write(`insert into written values (${++this.lastRow}) returning n;\n`)
    }
    client.stdin?.on('error', () => undefined)
    client.stdin?.write('create table if not exists written (n bigint);\n')
    write()
    if (client.stdout !== null)
      createInterface({ input: client.stdout }).on('line', (line) => {
        clearTimeout(timeout)
        this.written.push({ by: host.name, row: Number(line), at: performance.now() })
        setTimeout(write, WRITE_INTERVAL_MS)
      })
    client.on('close', () => {
      clearTimeout(timeout)
      this.clients.delete(client)
      setTimeout(() => this.connect(host), RECONNECT_DELAY_MS)
    })
  }
}

/** Starts a psql process that exits at the first error. */
function spawnPsql({ port }: Host): ChildProcess {
  const connectionArgs = ['-h', '127.0.0.1', '-p', String(port), '-U', 'postgres', '-d', 'postgres']
  const env = { ...process.env, PGPASSWORD: 'super', PGCONNECT_TIMEOUT: '2' }
  return spawn('psql', [...connectionArgs, '-XAtq', '-v', 'ON_ERROR_STOP=1'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env,
  })
}

/**
 * A write load for the PostgreSQL tests: one psql client per server, whether or not that server is
 * the primary.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Host } from '../../../examples/postgresql/hosts.js'

export interface Written {
  readonly by: string
  readonly row: number
  readonly at: number
}

/** The delay between two inserts of one client. */
const PAUSE = 30
const PATIENCE = 2000
/** Long, because the two standbys reject every write and each attempt spawns a process. */
const RETRY = 1000

export class Writers {
  /** The acknowledged writes, oldest first. */
  readonly written: Written[] = []
  private readonly hosts: readonly Host[]
  private readonly clients = new Set<ChildProcess>()
  private row = 0
  private isOver = false

  constructor(hosts: readonly Host[]) {
    this.hosts = hosts
  }

  begin(): void {
    for (const host of this.hosts) this.connect(host)
  }

  /** Returns the rows that are stored on the host's server. */
  async rowsAt(host: Host): Promise<readonly number[]> {
    const client = clientOf(host)
    const rows: number[] = []
    client.stdin?.end('select n from written;\n')
    if (client.stdout !== null)
      for await (const line of createInterface({ input: client.stdout })) rows.push(Number(line))
    return rows
  }

  stop(): void {
    this.isOver = true
    for (const client of this.clients) client.kill('SIGKILL')
  }

  private connect(host: Host): void {
    if (this.isOver) return
    const client = clientOf(host)
    this.clients.add(client)
    let late: NodeJS.Timeout | undefined
    const write = (): void => {
      late = setTimeout(() => client.kill('SIGKILL'), PATIENCE)
      client.stdin?.write(`insert into written values (${++this.row}) returning n;\n`)
    }
    client.stdin?.on('error', () => undefined)
    client.stdin?.write('create table if not exists written (n bigint);\n')
    write()
    if (client.stdout !== null)
      createInterface({ input: client.stdout }).on('line', (line) => {
        clearTimeout(late)
        this.written.push({ by: host.name, row: Number(line), at: performance.now() })
        setTimeout(write, PAUSE)
      })
    client.on('close', () => {
      clearTimeout(late)
      this.clients.delete(client)
      setTimeout(() => this.connect(host), RETRY)
    })
  }
}

/** Starts a psql process that exits at the first error. */
function clientOf({ port }: Host): ChildProcess {
  const own = ['-h', '127.0.0.1', '-p', String(port), '-U', 'postgres', '-d', 'postgres']
  const env = { ...process.env, PGPASSWORD: 'super', PGCONNECT_TIMEOUT: '2' }
  return spawn('psql', [...own, '-XAtq', '-v', 'ON_ERROR_STOP=1'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env,
  })
}

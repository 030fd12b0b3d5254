/**
 * Emulates three hosts on this machine, each with an agent, Patroni and PostgreSQL. Patroni uses
 * the local agent's Consul-compatible API as its only configuration store.
 */
import { spawn, spawnSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
} from 'node:fs'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * @typedef {{ name: string, role: string, state: string }} Member as reported by Patroni
 * @typedef {{ folder: string, port: number, loopWait?: number }} HostOptions an empty folder for the
 *   hosts,
 *   and the first of fifteen free ports
 */

const CLI_PATH = fileURLToPath(new URL('../../dist/murmur.js', import.meta.url))
const POSTGRESQL_ROOT = '/usr/lib/postgresql'
const PASSWORDS = { postgres: 'super', replicator: 'rep', rewinder: 'rew' }
const HOST_COUNT = 3

/** Returns the name of a missing prerequisite, or '' if all are installed. */
export function findMissingProgram() {
  if (findPostgresBinaries() === undefined) return 'PostgreSQL'
  return spawnSync('patroni', ['--version']).status === 0 ? '' : 'Patroni'
}

/** @returns {string | undefined} */
function findPostgresBinaries() {
  const versions = existsSync(POSTGRESQL_ROOT)
    ? readdirSync(POSTGRESQL_ROOT).sort((a, b) => Number(b) - Number(a))
    : []
  return versions
    .map((version) => join(POSTGRESQL_ROOT, version, 'bin'))
    .find((folder) => existsSync(join(folder, 'initdb')))
}

/**
 * PostgreSQL refuses to run as root, so root uses the postgres user.
 * @returns {{ uid?: number, gid?: number }}
 */
function databaseUser() {
  if (process.getuid?.() !== 0) return {}
  const idOf = (/** @type {string} */ flag) =>
    Number(spawnSync('id', [flag, 'postgres'], { encoding: 'utf8' }).stdout)
  return { uid: idOf('-u'), gid: idOf('-g') }
}

export class Host {
  /**
   * @param {number} number 1 to 3
   * @param {HostOptions} options
   */
  constructor(number, options) {
    const { folder, port, loopWait = 5 } = options
    this.name = `pg${number}`
    this.folder = join(folder, this.name)
    /** @param {number} row */
    const getPort = (row) => port + row * HOST_COUNT + number - 1
    this.port = getPort(4)
    this.rest = getPort(3)
    this.api = `127.0.0.1:${getPort(1)}`
    this.consul = `127.0.0.1:${getPort(2)}`
    this.gossip = `127.0.0.1:${getPort(0)}`
    this.seeds = [1, 2, 3].map((each) => `127.0.0.1:${port + each - 1}`).join()
    this.loopWait = loopWait
    this.user = databaseUser()
    /** @type {import('node:child_process').ChildProcess | undefined} */
    this.agent = undefined
    /** @type {import('node:child_process').ChildProcess | undefined} */
    this.patroni = undefined
  }

  start() {
    this.startAgent()
    const { folder, user } = this
    const settings = join(folder, 'patroni.yml')
    // JSON is valid YAML.
    writeFileSync(settings, JSON.stringify(this.settings(), undefined, 2))
    if (user.uid !== undefined) chownSync(folder, user.uid, user.gid ?? 0)
    this.patroni = this.run('patroni', 'patroni', [settings], user)
  }

  startAgent() {
    mkdirSync(this.folder, { recursive: true })
    const addressFlags = [
      '--name',
      this.name,
      '--bind',
      this.gossip,
      '--api',
      this.api,
      '--consul',
      this.consul,
    ]
    const ring = ['--seeds', this.seeds, '--expect', String(HOST_COUNT)]
    const dataFlags = ['--data-dir', `${this.folder}-agent`]
    // Under root, Patroni runs as another user than its agent. Real hosts give it an API token.
    const access = this.user.uid === undefined ? [] : ['--api-open']
    this.agent = this.run('agent', process.execPath, [
      CLI_PATH,
      'agent',
      ...addressFlags,
      ...ring,
      ...dataFlags,
      ...access,
    ])
  }

  /** Kills all processes of the host, like a power failure. */
  kill() {
    for (const pid of this.processes()) sendSignal(pid, 'SIGKILL')
  }

  /**
   * Pauses or resumes all processes of the host.
   * @param {boolean} isPaused true to pause
   */
  freeze(isPaused) {
    for (const pid of this.processes()) sendSignal(pid, isPaused ? 'SIGSTOP' : 'SIGCONT')
  }

  /** Shuts the host down gracefully. */
  async stop() {
    await stopProcess(this.patroni, 'SIGTERM')
    await stopProcess(this.agent, 'SIGTERM')
  }

  async restartAgent() {
    await stopProcess(this.agent, 'SIGTERM')
    this.startAgent()
  }

  /** The PID of the PostgreSQL server, or 0 if there is none. */
  server() {
    const file = join(this.folder, 'data', 'postmaster.pid')
    return existsSync(file) ? Number(readFileSync(file, 'utf8').split('\n')[0]) : 0
  }

  /** The PIDs of the agent, Patroni, the PostgreSQL server and their children. */
  processes() {
    const found = [this.agent?.pid, this.patroni?.pid, this.server()].filter(
      (pid) => pid && pid > 0,
    )
    const children = spawnSync('pgrep', ['-P', found.join()], { encoding: 'utf8' }).stdout
    return [...found.map(Number), ...children.split('\n').filter(Boolean).map(Number)]
  }

  /**
   * The cluster as this host's Patroni sees it.
   * @returns {Promise<readonly Member[]>} empty if Patroni does not respond
   */
  async members() {
    try {
      const wait = AbortSignal.timeout(2000)
      const response = await fetch(`http://127.0.0.1:${this.rest}/cluster`, { signal: wait })
      /** @type {any} */
      const body = await response.json()
      return body.members ?? []
    } catch {
      return []
    }
  }

  /**
   * @param {string} log
   * @param {string} command
   * @param {readonly string[]} args
   * @param {{ uid?: number, gid?: number }} user
   */
  run(log, command, args, user = {}) {
    const file = openSync(`${this.folder}-${log}.log`, 'a')
    // The agents share the key in their user's home directory.
    const env = log === 'agent' ? process.env : { ...process.env, HOME: this.folder }
    return spawn(command, args, { stdio: ['ignore', file, file], env, ...user })
  }

  settings() {
    const { folder, name, port, rest, consul, loopWait } = this
    const local = (/** @type {number} */ getPort) => ({
      listen: `127.0.0.1:${getPort}`,
      connect_address: `127.0.0.1:${getPort}`,
    })
    const accounts = Object.entries(PASSWORDS).map(([username, password]) => ({
      username,
      password,
    }))
    const [superuser, replication, rewind] = accounts
    return {
      scope: 'shop',
      name,
      consul: { host: consul },
      restapi: { ...local(rest), authentication: { username: 'patroni', password: 'rest' } },
      bootstrap: {
        dcs: {
          ...{ ttl: 20, loop_wait: loopWait, retry_timeout: 5, synchronous_mode: true },
          postgresql: { use_pg_rewind: true, parameters: { shared_buffers: '32MB' } },
        },
        // Without the two `auth` options, any local user could connect without a password.
        initdb: [
          ...[{ encoding: 'UTF8' }, 'data-checksums'],
          ...[{ 'auth-local': 'peer' }, { 'auth-host': 'scram-sha-256' }],
        ],
      },
      postgresql: {
        ...local(port),
        data_dir: join(folder, 'data'),
        bin_dir: findPostgresBinaries(),
        pgpass: join(folder, 'pgpass'),
        authentication: { superuser, replication, rewind },
        // So that a new replica need not wait for the primary's next checkpoint.
        basebackup: [{ checkpoint: 'fast' }],
        parameters: { unix_socket_directories: folder },
      },
    }
  }
}

/** @param {HostOptions} options @returns {readonly Host[]} */
export function createHosts(options) {
  chmodSync(options.folder, 0o755)
  return [1, 2, 3].map((number) => new Host(number, options))
}

/**
 * @param {readonly Host[]} hosts
 * @returns {Promise<readonly Member[]>} the view of the first host that responds
 */
export async function fetchMembers(hosts) {
  for (const host of hosts) {
    const members = await host.members()
    if (members.length > 0) return members
  }
  return []
}

/** @param {readonly Member[]} members */
export function findPrimary(members) {
  return members.find(({ role, state }) => role === 'leader' && state === 'running')?.name
}

/** @param {number} pid @param {NodeJS.Signals} name */
function sendSignal(pid, name) {
  try {
    process.kill(pid, name)
  } catch {
    // The process has already exited.
  }
}

/** @param {import('node:child_process').ChildProcess | undefined} child @param {NodeJS.Signals} name */
async function stopProcess(child, name) {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  await new Promise((resolve) => {
    child.once('exit', resolve)
    child.kill(name)
  })
}

/**
 * Installs, upgrades and removes the .deb on a minimal Debian with systemd, without Node or a
 * network. Requires root and debootstrap, which downloads 80 MB of packages.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../harness/until.ts'

const MINUTE_MS = 60_000
const folder = mkdtempSync(join(tmpdir(), 'murmur-host-'))
const root = join(folder, 'debian')
const canRun = process.getuid?.() === 0 && spawnSync('debootstrap', ['--version']).status === 0
let host: ChildProcess | undefined

/** Returns the PID of the container's systemd, which is the only child of unshare. */
function getSystemdPid(): string {
  const pid = host?.pid ?? 0
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim()
}

/**
 * Runs a shell script in the container.
 * @returns stdout and stderr, followed by the exit code
 */
function runOnHost(script: string): string {
  const env = ['env', '-i', 'HOME=/root', 'PATH=/usr/sbin:/usr/bin:/sbin:/bin']
  const shell = ['sh', '-c', `cd /root; exec 2>&1; ${script}`]
  const args = ['--target', getSystemdPid(), '--all', '--', ...env, ...shell]
  const { stdout, status } = spawnSync('nsenter', args, {
    encoding: 'utf8',
    timeout: 3 * MINUTE_MS,
  })
  return `${stdout}${status}`
}

const getAgentPid = (): string => runOnHost('systemctl show murmur --property MainPID --value')

beforeAll(async () => {
  if (!canRun) return
  const content = join(folder, 'content')
  const node = join(folder, 'node')
  execFileSync('sh', ['deploy/pack.sh', content])
  mkdirSync(join(content, 'share'))
  for (const kind of ['1', 'bash', 'zsh', 'fish'])
    writeFileSync(join(content, `share/murmur.${kind}`), '')
  mkdirSync(join(node, 'bin'), { recursive: true })
  writeFileSync(join(node, 'LICENSE'), '')
  copyFileSync(process.execPath, join(node, 'bin/node'))
  const extraPackages = ['systemd', 'systemd-sysv', 'dbus', 'libatomic1'].join()
  const bootstrapArgs = ['--variant=minbase', `--include=${extraPackages}`, 'bookworm', root]
  execFileSync('debootstrap', bootstrapArgs, { stdio: 'ignore' })
  for (const version of ['1.0.0', '1.0.1'])
    execFileSync('python3', ['scripts/linux.py', content, node, folder, version, 'x64'])
  for (const name of ['murmur_1.0.0_amd64.deb', 'murmur_1.0.1_amd64.deb'])
    copyFileSync(join(folder, name), join(root, 'root', name))
  host = spawn('sh', ['test/harness/systemd-host.sh', root], { stdio: 'ignore' })
  await until(
    () => getSystemdPid() !== '' && runOnHost('systemctl is-system-running').startsWith('running'),
  )
}, 15 * MINUTE_MS)

afterAll(async () => {
  const ended = new Promise((resolve) => host?.once('close', resolve))
  if (host?.kill('SIGKILL') === true) await ended
  const groups = `/sys/fs/cgroup/systemd/murmur-${host?.pid ?? ''}`
  // Retry, because the container's other processes exit shortly after its init process.
  await until(() => {
    spawnSync('find', [groups, '-depth', '-type', 'd', '-exec', 'rmdir', '{}', ';'])
    return host === undefined || !existsSync(groups)
  })
  rmSync(folder, { recursive: true, force: true })
})

const describeIfAvailable = canRun ? describe : describe.skip

describeIfAvailable('a .deb on a bare Debian 12', () => {
  test(
    'forms a three-node ring with the commands in docs/install.md',
    async () => {
      const page = readFileSync('docs/install.md', 'utf8')
      const [, part = ''] = /\n## Run as a systemd service\n([^]*?)\n## /.exec(page) ?? []
      const lines = [...part.matchAll(/^ {4}(.*)$/gm)].map(([, line = '']) => line)
      const [code = '', ...rest] = lines
      const first = code.replace(/--first \S+/, '--first 127.0.0.1:7946')
      expect(runOnHost(`dpkg --install murmur_1.0.0_amd64.deb`)).toMatch(/\n0$/)
      expect(runOnHost(['set -e', first, ...rest].join('\n'))).toMatch(/\n0$/)
      for (const i of [1, 2])
        runOnHost(`systemd-run --same-dir --unit n${i} murmur agent --name n${i} --join join --data-dir n${i} \
        --bind 127.0.0.1:800${i} --api 127.0.0.1:810${i}`)
      await until(() => runOnHost('murmur status').includes('3 up'))
      runOnHost('murmur cluster bootstrap')
      await until(() => runOnHost('murmur status').includes('3 up; settled'))
    },
    5 * MINUTE_MS,
  )

  test(
    'drains the agent during an upgrade and keeps modified settings',
    async () => {
      const before = getAgentPid()
      runOnHost('echo "# mine" >>/etc/murmur/agent.yaml')
      await until(() => runOnHost('murmur drain --check').endsWith('0'))
      expect(runOnHost('dpkg --install murmur_1.0.1_amd64.deb')).toMatch(/drains and ends[^]*\n0$/)
      expect(runOnHost('systemctl is-active murmur')).toBe('active\n0')
      expect(getAgentPid()).not.toBe(before)
      expect(runOnHost('tail -n 1 /etc/murmur/agent.yaml')).toBe('# mine\n0')
    },
    5 * MINUTE_MS,
  )

  test(
    'refuses an upgrade while the other nodes need the agent',
    () => {
      const before = getAgentPid()
      runOnHost('systemctl stop n1 n2')
      expect(runOnHost('dpkg --install murmur_1.0.0_amd64.deb')).toMatch(/not upgraded[^]*\n1$/)
      expect(getAgentPid()).toBe(before)
      expect(runOnHost("dpkg-query --show --showformat '${Version} ${Status}' murmur")).toBe(
        '1.0.1 install ok installed0',
      )
    },
    5 * MINUTE_MS,
  )

  test(
    'keeps the data on removal and deletes it on purge',
    () => {
      expect(runOnHost('dpkg --remove murmur')).toMatch(/\n0$/)
      expect(runOnHost('ls /var/lib/murmur/witness.json /etc/murmur/join')).toMatch(/\n0$/)
      expect(runOnHost('dpkg --purge murmur')).toMatch(/\n0$/)
      expect(runOnHost('ls --directory /var/lib/murmur /etc/murmur; id murmur')).not.toMatch(
        /^\/|uid=/m,
      )
    },
    5 * MINUTE_MS,
  )
})

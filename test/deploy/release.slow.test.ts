/**
 * Checks that release artifacts are reproducible and that the Linux ones bundle Node. Skipped if
 * Python is missing.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
} from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { gunzipSync } from 'node:zlib'

const folder = mkdtempSync(join(tmpdir(), 'murmur-files-'))
const outputDir = join(folder, 'artifacts')
const LEVELDB_PREBUILDS = 'node_modules/classic-level/prebuilds'

function writeFixture(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true })
  writeFileSync(join(folder, path), text)
}

/**
 * Builds all artifacts from a few small files, and returns their contents by file name.
 * @param TZ the time zone of the build
 */
function buildArtifacts(TZ: string): ReadonlyMap<string, Buffer> {
  rmSync(outputDir, { recursive: true, force: true })
  mkdirSync(outputDir)
  const content = join(folder, 'content')
  const env = { ...process.env, TZ }
  const args = [content, join(folder, 'node'), outputDir, '1.2.3', 'x64']
  execFileSync('python3', ['scripts/linux.py', ...args], { env })
  execFileSync('python3', ['scripts/wheel.py', ...args], { env })
  return new Map(readdirSync(outputDir).map((name) => [name, readFileSync(join(outputDir, name))]))
}

/** Splits a .deb into its members. Each has a 60-byte header with its name and size. */
function parseArArchive(deb: Buffer): ReadonlyMap<string, Buffer> {
  const members = new Map<string, Buffer>()
  for (let offset = '!<arch>\n'.length; offset < deb.length;) {
    const head = deb.toString('latin1', offset, offset + 60)
    const size = Number(head.slice(48, 58))
    members.set(head.slice(0, 16).trim(), deb.subarray(offset + 60, offset + 60 + size))
    offset += 60 + size + (size % 2)
  }
  return members
}

const hasPython = spawnSync('python3', ['--version']).status === 0
const testWithPython = hasPython ? test : test.skip

let artifacts: ReadonlyMap<string, Buffer>

beforeAll(() => {
  writeFixture('content/package.json', '{ "type": "module" }')
  writeFixture('content/dist/murmur.js', '')
  writeFixture('content/dist/murmur.d.ts', '')
  for (const variant of ['linux-x64', 'linux-arm64', 'darwin-x64+arm64', 'win32-x64'])
    writeFixture(`content/${LEVELDB_PREBUILDS}/${variant}/a`, '')
  for (const variant of ['1', 'bash', 'zsh', 'fish'])
    writeFixture(`content/share/murmur.${variant}`, variant)
  for (const path of ['LICENSE', 'deploy', 'examples/agent.yaml'])
    cpSync(path, join(folder, 'content', path), { recursive: true })
  writeFixture('node/LICENSE', '')
  // The bundled Node only prints how it was called, if the script that it should run exists.
  writeFixture('node/bin/node', '#!/bin/sh\n[ -f "$1" ] && printf "<%s>" "$@"\n')
  chmodSync(join(folder, 'node/bin/node'), 0o755)
  if (hasPython) artifacts = buildArtifacts('UTC')
})

afterAll(() => rmSync(folder, { recursive: true }))

testWithPython('release artifacts are byte-identical regardless of time zone and mtimes', () => {
  const wheel = 'murmuration_cluster-1.2.3-py3-none-manylinux_2_28_x86_64.whl'
  expect([...artifacts.keys()]).toEqual(
    expect.arrayContaining(['murmur-1.2.3-linux-x64.tar.gz', 'murmur_1.2.3_amd64.deb', wheel]),
  )
  // Rewrite a file to change its mtime, as a fresh checkout would.
  writeFixture('content/package.json', '{ "type": "module" }')
  expect(buildArtifacts('Asia/Tokyo')).toEqual(artifacts)
})

testWithPython("the tarball's command uses the bundled Node, even through a symlink", () => {
  const home = join(folder, 'home')
  mkdirSync(home)
  execFileSync('tar', ['-xzf', join(outputDir, 'murmur-1.2.3-linux-x64.tar.gz'), '-C', home])
  const link = join(folder, 'murmur')
  symlinkSync(join(home, 'murmur-1.2.3-linux-x64/bin/murmur'), link)
  const { stdout } = spawnSync(link, ['lock', 'a b'], {
    env: { PATH: '/usr/bin:/bin' },
    encoding: 'utf8',
  })
  expect(stdout).toMatch(/^<[^<]*\/dist\/murmur\.js><lock><a b>$/)
  const native = join(home, 'murmur-1.2.3-linux-x64', LEVELDB_PREBUILDS)
  expect(readdirSync(native)).toEqual(['linux-x64'])
})

testWithPython('the wheel has the native modules of its platform only', () => {
  const wheel = readFileSync(
    join(outputDir, 'murmuration_cluster-1.2.3-py3-none-manylinux_2_28_x86_64.whl'),
  )
  const variants = wheel.toString('latin1').match(/(?<=\/prebuilds\/)[^/]+/g)
  expect(new Set(variants)).toEqual(new Set(['linux-x64']))
})

testWithPython('the .deb contains the unit, the command and agent.yaml, but no conffile', () => {
  const members = parseArArchive(readFileSync(join(outputDir, 'murmur_1.2.3_amd64.deb')))
  expect([...members.keys()]).toEqual(['debian-binary', 'control.tar.gz', 'data.tar.gz'])
  const readMember = (name: string): string =>
    gunzipSync(members.get(name) ?? Buffer.alloc(0)).toString('latin1')
  // dpkg would ask about a changed one while the agent is stopped.
  expect(readMember('control.tar.gz')).not.toContain('./conffiles')
  expect(readMember('data.tar.gz').match(/(?<=\0)\.\/etc\/[^\0]+/g)).toEqual(['./etc/murmur/'])
  for (const path of [
    'usr/lib/murmur/share/agent.yaml',
    'usr/lib/systemd/system/murmur.service',
    'usr/bin/murmur',
  ])
    expect(readMember('data.tar.gz')).toContain(`\0./${path}\0`)
})

testWithPython(
  'the .deb of a release candidate sorts before the release, and has checksums',
  () => {
    const args = [join(folder, 'content'), join(folder, 'node'), folder, '1.2.3-rc.1', 'x64']
    execFileSync('python3', ['scripts/linux.py', ...args])
    const members = parseArArchive(readFileSync(join(folder, 'murmur_1.2.3-rc.1_amd64.deb')))
    const control = gunzipSync(members.get('control.tar.gz') ?? Buffer.alloc(0)).toString()
    expect(control).toMatch(/^Version: 1\.2\.3~rc\.1$/m)
    expect(control).toMatch(/^Maintainer: .+ <.+@.+>\nInstalled-Size: [1-9]\d*$/m)
    // dpkg checks this before it stops the agent.
    expect(control).toMatch(/^Pre-Depends: libatomic1$/m)
    // A conflict would block the upgrade of a working agent, or make apt remove systemd.
    expect(control).not.toMatch(/^(Breaks|Conflicts):/m)
    const checksum = createHash('md5').update('fish').digest('hex')
    expect(control).toContain(`${checksum}  usr/share/fish/vendor_completions.d/murmur.fish\n`)
    expect(control).toContain('  usr/share/doc/murmur/changelog.gz\n')
  },
)

testWithPython('the Linux wheel uses the bundled Node and has no dependencies', () => {
  const wheel = join(outputDir, 'murmuration_cluster-1.2.3-py3-none-manylinux_2_28_x86_64.whl')
  const site = join(folder, 'site')
  execFileSync('python3', ['-m', 'zipfile', '--extract', wheel, site])
  // pip restores the executable bit, but zipfile does not.
  chmodSync(join(site, 'murmuration_cluster/bin/node'), 0o755)
  const args = ['-c', 'import murmuration_cluster as m; m.main()', 'status']
  expect(execFileSync('python3', args, { cwd: site, encoding: 'utf8' })).toMatch(
    /^<[^<]*\/dist\/murmur\.js><status>$/,
  )
  const metadata = readFileSync(join(site, 'murmuration_cluster-1.2.3.dist-info/METADATA'), 'utf8')
  expect(metadata).not.toContain('Requires-Dist')
})

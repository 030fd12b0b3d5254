/** Tests the packages' maintainer script with stand-ins for all commands that it calls. */
import { afterAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const folder = mkdtempSync(join(tmpdir(), 'murmur-maintainer-'))
afterAll(() => rmSync(folder, { recursive: true }))

test.each([
  ['with a warning beside a systemd older than 246', '[ "$1" != --no-block ]', true],
  ['without a warning beside a later systemd', 'true', false],
  ['without a warning on a host without systemd', undefined, false],
])('a package installs %s', (_, notify, hasWarning) => {
  const PATH = mkdtempSync(join(folder, 'bin-'))
  const commands = { id: 'true', rm: 'true', systemctl: 'true', 'systemd-notify': notify }
  for (const [name, script] of Object.entries(commands))
    if (script !== undefined)
      writeFileSync(join(PATH, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const { status, stderr } = spawnSync('/bin/sh', ['deploy/package.sh', 'start'], { env: { PATH } })
  expect({ status, hasWarning: stderr.length > 0 }).toEqual({ status: 0, hasWarning })
})

test.each([
  ['0.9.0', false],
  ['0.13.0', false],
  ['0.14.0', true],
  ['0.100.0', true],
  ['1.0.0', true],
])('whether an upgrade stops a running agent of %s is %p', (version, stops) => {
  const PATH = mkdtempSync(join(folder, 'bin-'))
  const calls = join(PATH, 'calls')
  const commands = {
    murmur: `echo "$1" >>${calls}; [ "$1" != --version ] || echo ${version}`,
    systemctl: 'true',
    readlink: 'echo same',
    sed: 'true',
  }
  for (const [name, script] of Object.entries(commands))
    writeFileSync(join(PATH, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const script = readFileSync('deploy/package.sh', 'utf8')
    .replace('/run/systemd/system', PATH)
    .replace('/run/murmur-upgrade', join(PATH, 'marker'))
  const { status } = spawnSync('/bin/sh', ['-c', script, 'preinst', 'stop'], { env: { PATH } })
  const hasDrained = readFileSync(calls, 'utf8').includes('drain')
  expect({ status, hasDrained }).toEqual({ status: stops ? 0 : 1, hasDrained: stops })
})

test('an upgrade restarts the agent', () => {
  const PATH = mkdtempSync(join(folder, 'bin-'))
  const calls = join(PATH, 'calls')
  const marker = join(PATH, 'marker')
  writeFileSync(marker, '')
  const commands = {
    id: 'true',
    rm: 'true',
    systemctl: `echo "$1" >>${calls}`,
  }
  for (const [name, script] of Object.entries(commands))
    writeFileSync(join(PATH, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const script = readFileSync('deploy/package.sh', 'utf8')
    .replace('/run/systemd/system', PATH)
    .replace('/run/murmur-upgrade', marker)
  expect(spawnSync('/bin/sh', ['-c', script, 'postinst', 'start'], { env: { PATH } }).status).toBe(
    0,
  )
  expect(readFileSync(calls, 'utf8')).toBe('daemon-reload\nstart\n')
})

test('an installation creates the settings, and a later one keeps them', () => {
  const root = mkdtempSync(join(folder, 'root-'))
  for (const name of ['id', 'systemd-notify', 'timeout'])
    writeFileSync(join(root, name), '#!/bin/sh\n', { mode: 0o755 })
  mkdirSync(join(root, 'share'))
  const script = readFileSync('deploy/package.sh', 'utf8')
    .replace('home=/usr/lib/murmur', `home=${root}`)
    .replaceAll(/\/etc\/murmur|\/run\//g, `${root}$&`)
  const settings = join(root, 'etc/murmur/agent.yaml')
  const install = (example: string): void => {
    writeFileSync(join(root, 'share/agent.yaml'), example)
    const env = { PATH: `${root}:/usr/bin:/bin` }
    expect(spawnSync('/bin/sh', ['-c', script, 'postinst', 'start'], { env }).status).toBe(0)
  }
  install('first')
  install('second')
  expect(readFileSync(settings, 'utf8')).toBe('first')
  // A link's target may be on a volume that is not mounted yet, as while an image is built.
  rmSync(settings)
  symlinkSync('absent', settings)
  install('third')
  expect(readlinkSync(settings)).toBe('absent')
})

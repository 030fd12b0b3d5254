/** Tests which agents the packages stop for an upgrade, with stand-ins for systemd and the old release. */
import { afterAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FORMER_SETTINGS } from '../../src/base/former-settings.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-maintainer-'))
chmodSync(folder, 0o755)
afterAll(() => rmSync(folder, { recursive: true }))

const testOnLinux = process.platform === 'linux' ? test : test.skip
const KEYED = 'join: /etc/murmur/join\n'

interface Upgrade {
  readonly settings: string
  readonly stops: boolean
  readonly flags?: string
  readonly variables?: string
  /** That of the running agent. */
  readonly version?: string
}

const UPGRADES: Upgrade[] = [
  { settings: KEYED, stops: true },
  { settings: 'dataDir: FOLDER/with-key', stops: true },
  { settings: 'keyring: "FOLDER/with-key/keyring" # ours', stops: true },
  { settings: '{ "seeds": ["a:1"], "encryption": "off" }', stops: true },
  { settings: 'seeds: [a:1]', flags: '--encryption=off', stops: true },
  { settings: 'seeds: [a:1]', variables: 'A=b MURMUR_ENCRYPTION=off', stops: true },
  { settings: 'seeds: [a:1]\n# keyring: FOLDER/with-key/keyring', stops: false },
  { settings: 'new: true\ndataDir: FOLDER', stops: false },
  { settings: 'seeds: [a:1]', version: '0.12.0', stops: true },
  { settings: `${KEYED}consul: 127.0.0.1:8500`, stops: false },
  { settings: KEYED, variables: 'MURMUR_CONSUL=127.0.0.1:8500', stops: false },
  { settings: `${KEYED}consul: 127.0.0.1:8500\ntokensFile: tokens`, stops: true },
  { settings: `${KEYED}consul: 127.0.0.1:8500`, flags: '--api-open --kv', stops: true },
  { settings: `${KEYED}consul: 127.0.0.1:8500\napiOpen: false`, stops: false },
  { settings: `${KEYED}externalData: true`, stops: false },
  { settings: `${KEYED}externalData: true\napi: unix:/run/murmur/api.sock`, stops: true },
  { settings: `${KEYED}api: 0.0.0.0:7980`, stops: false },
  { settings: `${KEYED}api: '[::1]:7980'`, stops: true },
  { settings: `${KEYED}service: db:1 command=ctl e1:2,e2:2`, stops: false },
  { settings: `${KEYED}service: db:1 command='ctl e1:2,e2:2'`, stops: true },
  { settings: `${KEYED}service:\n  - db:1 command=ctl e1:2,e2:2`, stops: true },
  { settings: `${KEYED}service: db:1 command="/my ctl" e1:2,e2:2`, stops: false },
  { settings: `${KEYED}service: "db:1 command=ctl e1:2,e2:2"`, stops: false },
  { settings: `${KEYED}service: |\n  db:1 command=ctl e1:2,e2:2`, stops: false },
  { settings: '{ "join": "j", "service": "db:1 command=ctl e1:2,e2:2" }', stops: false },
  { settings: `${KEYED}service: db:1 command="ctl e1:2,e2:2" tag=a`, stops: true },
  { settings: `${KEYED}service: db:1 command=ctl --to="e1:2,e2:2"`, stops: true },
  { settings: `${KEYED}service: db:1 command=ctl # e1:2,e2:2`, stops: true },
  { settings: `${KEYED}copyRate: 5`, stops: false },
  { settings: KEYED, flags: '--data-reserve 1', stops: false },
  { settings: KEYED, flags: '--config other.yaml', stops: false },
  { settings: KEYED, flags: '--seeds a:1 --seeds b:1 --rack r --rack r', stops: true },
  { settings: `${KEYED}rack: \${ZONE}`, stops: true },
  { settings: `${KEYED}rack: \${ZONE}\nephemeral: true`, stops: false },
  ...[
    { settings: 'join: FOLDER/open', stops: false },
    { settings: 'join: FOLDER/open\ndataDir: FOLDER', stops: false },
    { settings: 'join: FOLDER/open\ndataDir: FOLDER/with-key', stops: true },
    { settings: 'join: FOLDER/open\ndataDir: FOLDER/with-key\nephemeral: true', stops: false },
    { settings: 'join: FOLDER/private', stops: true },
    { settings: 'join: FOLDER/with-key/keyring', stops: true },
    { settings: 'join: murmur1-Token', stops: false },
    { settings: 'kv: true', variables: 'MURMUR_JOIN=murmur1-Token', stops: true },
  ].map((upgrade) => ({ ...upgrade, version: '0.12.0' })),
]

testOnLinux.each(UPGRADES)('an upgrade of %j', ({ settings, stops, ...unit }) => {
  const { flags = '', variables = '', version = '0.11.0' } = unit
  const bin = mkdtempSync(join(folder, 'bin-'))
  chmodSync(bin, 0o755)
  mkdirSync(join(bin, 'with-key'), { mode: 0o700 })
  writeFileSync(join(bin, 'with-key/witness.json'), JSON.stringify({ hasRing: true }))
  writeFileSync(join(bin, 'witness.json'), JSON.stringify({ hasRing: false }))
  writeFileSync(join(bin, 'private'), '', { mode: 0o600 })
  writeFileSync(join(bin, 'open'), '')
  writeFileSync(join(bin, 'with-key/keyring'), '')
  writeFileSync(join(bin, 'agent.yaml'), `${settings.replaceAll('FOLDER', bin)}\n`)
  for (const name of ['open', 'agent.yaml']) chmodSync(join(bin, name), 0o644)
  const start = `{ path=/usr/bin/env ; argv[]=/usr/bin/env murmur agent --config a.yaml ${flags} ; pid=0 }`
  const commands = {
    murmur: `echo "$1" >>${bin}/calls; [ "$1" != --version ] || echo ${version}`,
    systemctl: `case $3 in ExecStart) echo '${start}' ;; Environment) echo '${variables}' ;; esac`,
    readlink: 'if [ "$1" = -f ]; then realpath "$2"; else echo same; fi',
  }
  for (const [name, script] of Object.entries(commands))
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const script = readFileSync('deploy/package.sh', 'utf8')
    .replace('/run/systemd/system', bin)
    .replace('/run/murmur-upgrade', join(bin, 'marker'))
    .replaceAll('/etc/murmur', bin)
  const env = { PATH: `${bin}:/usr/bin:/bin` }
  const { status } = spawnSync('/bin/sh', ['-c', script, 'preinst', 'stop'], { env })
  const hasDrained = readFileSync(join(bin, 'calls'), 'utf8').includes('drain')
  expect({ status, hasDrained }).toEqual({ status: stops ? 0 : 1, hasDrained: stops })
})

test('the script knows every former setting', () => {
  const [, names] =
    /former_settings='([^']*)'/.exec(readFileSync('deploy/package.sh', 'utf8')) ?? []
  expect(names?.split(/\s+/)).toEqual([...FORMER_SETTINGS.keys()])
})

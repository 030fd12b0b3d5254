/**
 * The day of a disaster, with the commands of docs/backup.md: three encrypted agents with API tokens
 * are saved, lost with their disks, and restored onto two. The tests run in order.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { apiHeaders } from '../../src/agent/api/api-headers.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { createGrant } from '../../src/features/security/api/grants.ts'
import {
  ensureBuilt,
  freeBasePort,
  LiveCluster,
  waitForExit,
  type CommandResult,
} from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'

const MANUAL = readFileSync('docs/backup.md', 'utf8')
const ROWS = Array.from({ length: 3000 }, (_, i) => `order${i},${String(i * 7919).repeat(9)}`)
const OLD_DAYS = Array.from({ length: 8 }, (_, i) => `2020-01-0${i + 1}.snapshot`)

/** Holds what outlives the clusters: the backups, the API token and the programs. */
const safe = mkdtempSync(join(tmpdir(), 'murmur-disaster-'))
const backups = join(safe, 'backups')
const lost = new LiveCluster()
const restored = new LiveCluster()
let lostRing = ''
let lostToken = 0

const quoteManual = (pattern: RegExp): string =>
  assertDefined(pattern.exec(MANUAL)?.[1], `${pattern.source} in docs/backup.md`)

function shell(cluster: LiveCluster, script: string): Promise<CommandResult> {
  // A script that changes its directory would not find the local cluster.
  const api = cluster.pid('n1') === 0 ? '' : cluster.url('n1')
  const env = { ...process.env, PATH: `${safe}:${process.env['PATH']}`, MURMUR_API: api }
  const child = spawn('bash', ['-o', 'pipefail', '-ec', script], { cwd: cluster.folder, env })
  child.stdin.end()
  return waitForExit(child)
}

/** Runs commands that must succeed, and returns their output. */
async function run(cluster: LiveCluster, script: string): Promise<string> {
  const { code, out, err } = await shell(cluster, script)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${err}`)
  return out.trim()
}

async function start(cluster: LiveCluster, nodes: number): Promise<void> {
  const flags = `-n ${nodes} --expect ${nodes} --base-port ${await freeBasePort()} --secure --detach`
  await run(
    cluster,
    `murmur local up ${flags} -- --kv --min-free-disk 1 --tokens-file ${safe}/tokens`,
  )
}

const runNightly = (cluster: LiveCluster): Promise<CommandResult> =>
  shell(cluster, quoteManual(/^ {4}0 3 \* \* \* (.+)$/m).replace('/mnt/backups', backups))
const listBackups = (ring: string): string[] => readdirSync(join(backups, ring)).sort()
const readRingId = (cluster: LiveCluster): Promise<string> =>
  run(cluster, 'murmur describecluster --json | jq -r .clusterId')
const exportRows = async (cluster: LiveCluster): Promise<string[]> =>
  (await run(cluster, 'murmur snapshot save - | zcat | grep "^ *\\["')).split(/\n */).sort()

/** Writes the fenced row under the lock, and returns the fencing token. */
async function writeReport(cluster: LiveCluster, value: string): Promise<number> {
  const put = `murmur kv put shop report ${value} --fencing-token "nightly:$MURMUR_TOKEN" >&2`
  return Number(await run(cluster, `murmur lock nightly -- sh -c '${put} && echo $MURMUR_TOKEN'`))
}

let savedRows: string[] = []

beforeAll(async () => {
  await ensureBuilt()
  const { token, line } = createGrant('alice', 'rows,operate')
  writeFileSync(join(safe, 'tokens'), line, { mode: 0o600 })
  writeFileSync(join(safe, 'token'), token, { mode: 0o600 })
  process.env['MURMUR_TOKEN_FILE'] = join(safe, 'token')
  const murmur = `#!/bin/sh\nexec '${process.execPath}' '${lost.program}' "$@"\n`
  writeFileSync(join(safe, 'murmur'), murmur, { mode: 0o755 })
  writeFileSync(join(safe, 'murmur-backup'), quoteManual(/```sh\n([^]+?)```/), { mode: 0o755 })
  mkdirSync(backups)

  await start(lost, 3)
  writeFileSync(join(lost.folder, 'rows.csv'), ROWS.join('\n'))
  await run(
    lost,
    `murmur keyspace create shop --replication 3 --wait
     murmur keyspace create cart --replication 2 --wait
     murmur config set balanceKeyspace shop --wait
     murmur kv import shop rows.csv
     murmur kv delete shop order0
     murmur kv put cart alice socks`,
  )
  await writeReport(lost, 'monday')
  lostRing = await readRingId(lost)
  savedRows = await exportRows(lost)
})

afterAll(async () => {
  await Promise.all([lost.close(), restored.close()])
  delete process.env['MURMUR_TOKEN_FILE']
  rmSync(safe, { recursive: true, force: true })
})

test('the nightly script saves once for all hosts, and keeps the seven newest snapshots', async () => {
  mkdirSync(join(backups, lostRing))
  for (const name of OLD_DAYS) writeFileSync(join(backups, lostRing, name), '')
  const results = await Promise.all([runNightly(lost), runNightly(lost)])
  expect(results).toMatchObject([{ code: 0 }, { code: 0 }])
  expect(readdirSync(backups).sort()).toEqual(['.lock', lostRing])
  const files = listBackups(lostRing)
  // A run across midnight saves two days.
  const saved = files.filter((name) => !OLD_DAYS.includes(name))
  expect(files).toEqual([...OLD_DAYS.slice(1 + saved.length), ...saved])
  await run(lost, `mv ${backups}/${lostRing}/${saved.at(-1)} ${safe}/blue.snapshot`)
  await run(lost, `rm -f ${backups}/${lostRing}/${saved[0]}`)
})

test('a save to standard output exits with 1 if its reader has gone, or its disk is full', async () => {
  const closedPipe = await shell(lost, 'exec 3> >(true); wait $!; murmur snapshot save - >&3')
  const fullDisk = await shell(lost, 'murmur snapshot save - >/dev/full')
  expect([closedPipe.code, fullDisk.code]).toEqual([1, 1])
})

test('a snapshot passes through standard output and input, with the result on standard error', async () => {
  const { out, err } = await shell(
    lost,
    'murmur snapshot save - --json >piped; cat piped | murmur snapshot list - --json',
  )
  expect(JSON.parse(err)).toMatchObject({ file: '-', rows: savedRows.length })
  expect(JSON.parse(out)).toMatchObject([{ file: '-', clusterId: lostRing, short: [] }])
})

test('the nightly script retries, and then keeps one partial snapshot a day beside the complete ones', async () => {
  for (const name of OLD_DAYS) writeFileSync(join(backups, lostRing, name), '')
  lostToken = await writeReport(lost, 'tuesday')
  // With one replica, the rows of a node that is down cannot be read.
  await run(lost, 'murmur keyspace create log --replication 1 --wait')
  process.kill(lost.pid('n3'), 'SIGKILL')
  await until(async () =>
    (await lost.status('n1')).nodes.some(({ liveness }) => liveness === 'down'),
  )
  const oldPartials = OLD_DAYS.map((name) => name.replace('.snapshot', '.partial'))
  for (const name of oldPartials) writeFileSync(join(backups, lostRing, name), '')
  // This stands in for the minutes between the attempts.
  const pauses = join(lost.folder, 'pauses')
  writeFileSync(join(lost.folder, 'sleep'), `#!/bin/sh\necho "$1" >>${pauses}\n`, { mode: 0o755 })
  const runScript = () => shell(lost, `PATH=${lost.folder}:$PATH murmur-backup ${backups}`)
  expect((await runScript()).code).toBe(1)
  expect(readFileSync(pauses, 'utf8')).toBe('60\n60\n')
  expect((await runScript()).code).toBe(1)
  const saved = listBackups(lostRing).filter((name) => !name.startsWith('2020-'))
  // Only a run across midnight saves a second one.
  expect(readFileSync(pauses, 'utf8')).toBe('60\n60\n'.repeat(saved.length))
  expect(listBackups(lostRing)).toEqual(
    [...OLD_DAYS, ...oldPartials.slice(1 + saved.length), ...saved].sort(),
  )
  const listed = await run(lost, `murmur snapshot list --json ${backups}/${lostRing}/${saved[0]}`)
  expect(JSON.parse(listed)).toMatchObject([{ short: ['log'], pointInTime: false }])
  await run(lost, `rm ${backups}/${lostRing}/*.partial`)
  expect(readdirSync(backups).sort()).toEqual(['.lock', lostRing])
})

test("after the loss of every host, the nightly script saves the new ring, and leaves the lost ring's snapshots alone", async () => {
  for (const name of ['n1', 'n2']) process.kill(lost.pid(name), 'SIGKILL')
  await start(restored, 2)
  // Today's snapshot of another ring is no reason to skip this one.
  const today = `${new Date().toISOString().slice(0, 10)}.snapshot`
  writeFileSync(join(backups, lostRing, today), '')
  expect(await runNightly(restored)).toMatchObject({ code: 0 })
  expect(listBackups(await readRingId(restored))).toHaveLength(1)
  expect(listBackups(lostRing)).toEqual([...OLD_DAYS, today])
})

test('a corrupt snapshot changes nothing, and with --partial restores only saved rows', async () => {
  const bytes = readFileSync(join(safe, 'blue.snapshot'))
  const middle = Math.floor(bytes.length / 2)
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 4, middle)
  writeFileSync(join(restored.folder, 'corrupt.snapshot'), bytes)
  const { epoch } = await restored.status('n1')
  expect((await shell(restored, 'murmur snapshot restore corrupt.snapshot')).code).toBe(2)
  expect((await restored.status('n1')).epoch).toBe(epoch)

  await run(restored, 'murmur keyspace create shop --replication 2 --wait')
  const command = 'murmur snapshot restore - --partial --json --keyspace shop <corrupt.snapshot'
  const { code, out } = await shell(restored, command)
  const rows = await exportRows(restored)
  expect(rows.filter((row) => !savedRows.includes(row))).toEqual([])
  const missing = { rows: expect.any(Number), keyspaces: expect.arrayContaining(['shop']) }
  expect([code, JSON.parse(out)]).toMatchObject([1, { written: rows.length, missing }])
})

test('a restore onto fewer hosts brings back the keyspaces, the settings and exactly the saved rows', async () => {
  await run(restored, `cp ${safe}/blue.snapshot .`)
  await run(restored, quoteManual(/Run `(murmur snapshot restore [^`]+)`/))
  expect(savedRows).toHaveLength(ROWS.length + 1)
  expect(await exportRows(restored)).toEqual(savedRows)
  expect(JSON.parse(await run(restored, 'murmur describecluster --json'))).toMatchObject({
    balanceKeyspace: 'shop',
    keyspaces: [{ name: 'cart' }, { name: 'shop' }],
  })
})

test('a write after the restore supersedes the restored row on every node', async () => {
  await run(restored, `murmur kv put cart alice shoes --api ${restored.url('n1')}`)
  expect(await run(restored, `murmur kv get cart alice --api ${restored.url('n2')}`)).toBe('shoes')
})

test('fencing tokens keep rising across the restore, and shut out a holder from the lost cluster', async () => {
  const token = await writeReport(restored, 'wednesday')
  expect(token).toBeGreaterThan(lostToken)
  const stale = await fetch(`${restored.url('n2')}/v1/kv/shop/report?fence=nightly:${lostToken}`, {
    method: 'PUT',
    headers: apiHeaders(),
    body: 'stale',
  })
  expect(await stale.json()).toMatchObject({ error: { code: 'kv.guarded' } })
  expect(await writeReport(restored, 'thursday')).toBeGreaterThan(token)
  expect(await run(restored, 'murmur kv get shop report')).toBe('thursday')
})

test('a lock that is held during a repeated restore is named, and gets no second holder', async () => {
  const whileHeld = `murmur snapshot restore blue.snapshot --json | jq -c .fencingFloor.heldBelow
    murmur lock nightly --try --api ${restored.url('n2')} -- true || echo $?`
  const script = `murmur lock nightly --api ${restored.url('n1')} -- sh -c '${whileHeld}'`
  expect(await run(restored, script)).toBe('["nightly"]\n75')
})

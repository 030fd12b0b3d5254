/**
 * Compares real agents with Serf's in the lab. The clusters of both run side by side.
 *
 *   node bench/serf.ts idle|crash|dead-host [FLAGS OF THE LAB, such as --n 10]
 */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { formatKeyLine, generateKey } from '../src/agent/keys/keyring.ts'
import { findMissingPrerequisites, runLabExperiment, type System } from './lab.ts'
import { printRecord } from './publish/records.ts'

const SYSTEMS = ['murmur', 'serf'] as const
const DETECTION_CLUSTERS = 2

const Spread = v.object({ median: v.number() })
const IdleResult = v.object({
  bytes_per_s: Spread,
  cpu_ms_per_s: Spread,
  rss_MiB: Spread,
  private_MiB: Spread,
})
const DetectionResult = v.object({
  runs: v.array(v.object({ last: v.nullable(v.number()) })),
  false_failed: v.number(),
})

const [name = '', ...extraFlags] = process.argv.slice(2)

async function runExperiment(system: System, experiment: string, flags: readonly string[]) {
  const measured = await runLabExperiment(system, experiment, [
    '--n',
    '30',
    ...flags,
    ...extraFlags,
  ])
  if (measured === undefined) process.exitCode = 1
  return measured
}

async function measureIdleCost(system: System, encryptionFlags: readonly string[]): Promise<void> {
  const timing = ['--settle', '90', '--window', '180', '--windows', '1']
  const measured = await runExperiment(system, 'steady', [...timing, ...encryptionFlags])
  if (measured === undefined) return
  const result = v.parse(IdleResult, measured.result)
  printRecord('idle', {
    system,
    version: measured.version,
    isEncrypted: encryptionFlags.length > 0,
    bytesPerSecond: result.bytes_per_s.median,
    cpuMsPerSecond: result.cpu_ms_per_s.median,
    residentMib: result.rss_MiB.median,
    privateMib: result.private_MiB.median,
  })
}

async function compareIdleCosts(): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-serf-'))
  const keyring = join(folder.path, 'keyring')
  writeFileSync(keyring, formatKeyLine(generateKey([])), { mode: 0o600 })
  await Promise.all([
    ...SYSTEMS.map((system) => measureIdleCost(system, [])),
    measureIdleCost('murmur', ['--opt', `rest=--keyring ${keyring}`]),
    measureIdleCost('serf', ['--opt', 'encrypt=1']),
  ])
}

async function measureDetection(system: System, flags: readonly string[]): Promise<void> {
  for (let i = 0; i < DETECTION_CLUSTERS; i++) {
    const measured = await runExperiment(system, 'detect', ['--times', '6', ...flags])
    if (measured === undefined) continue
    const { runs, false_failed: falseDowns } = v.parse(DetectionResult, measured.result)
    const seconds = runs.map(({ last }) => last)
    printRecord('detection', { system, version: measured.version, seconds, falseDowns })
  }
}

async function compareDetection(...flags: readonly string[]): Promise<void> {
  await Promise.all(SYSTEMS.map((system) => measureDetection(system, flags)))
}

const COMPARISONS: Readonly<Record<string, () => Promise<void>>> = {
  idle: compareIdleCosts,
  crash: () => compareDetection(),
  'dead-host': () => compareDetection('--how', 'unplug', '--delay', '0'),
}

const compare = COMPARISONS[name]
const missing = await findMissingPrerequisites()
if (compare === undefined) {
  console.error(`bench/serf.ts ${Object.keys(COMPARISONS).join('|')} [FLAGS OF THE LAB]`)
  process.exitCode = 2
} else if (missing.length > 0) {
  console.error(['The comparison with Serf needs:', ...missing].join('\n  '))
  process.exitCode = 1
} else await compare()

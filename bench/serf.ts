/**
 * Compares real agents with Serf's in the lab, and prints each figure as a median with its range and
 * the number of samples.
 *
 *   node --import tsx bench/serf.ts idle|crash|dead-host|bootstrap|partition|loss [AGENTS]
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { formatKeyLine, generateKey } from '../src/agent/keys/keyring.js'
import { findMissingPrerequisites, getNumbersAtPath, runLabExperiment } from './lab.js'
import { formatMedianAndRange } from './statistics.js'

interface Comparison {
  /** The lab's experiment, and its flags. */
  readonly command: string
  readonly agents: number
  /** The number of fresh clusters per system. */
  readonly clusters: number
  /** The path of each figure in the lab's result, by its label. */
  readonly figures: Readonly<Record<string, string>>
  /** Whether encrypted clusters are measured too. */
  readonly includesEncryption?: boolean
  /** Whether the systems take turns, because they would compete for the CPU. */
  readonly runsAlone?: boolean
}

interface Variant {
  readonly label: string
  readonly system: 'murmur' | 'serf'
  readonly flags: readonly string[]
}

const DETECTION_FIGURES = { 'all know, s': 'last', 'false positives': 'false_failed' }

const COMPARISONS: Readonly<Record<string, Comparison>> = {
  idle: {
    command: 'steady --settle 45 --window 180 --windows 1',
    agents: 30,
    clusters: 1,
    includesEncryption: true,
    figures: {
      'traffic, B/s': 'bytes_per_s.median',
      'CPU time, ms/s': 'cpu_ms_per_s.median',
      'resident memory, MiB': 'rss_MiB.median',
      'private memory, MiB': 'private_MiB.median',
    },
  },
  crash: { command: 'detect --times 6', agents: 30, clusters: 2, figures: DETECTION_FIGURES },
  'dead-host': {
    command: 'detect --times 6 --how unplug --delay 0',
    agents: 30,
    clusters: 2,
    figures: DETECTION_FIGURES,
  },
  bootstrap: {
    command: 'bootstrap',
    agents: 24,
    clusters: 3,
    runsAlone: true,
    figures: { 'converged after the last is ready, s': 'whole_after_ready_s' },
  },
  partition: {
    command: 'partition --secs 60 --over 40 --jitter 0',
    agents: 30,
    clusters: 1,
    figures: { 'converged after the partition heals, s': 'whole_s' },
  },
  loss: {
    command: 'loss --loss 50 --secs 48 --settle 15',
    agents: 30,
    clusters: 1,
    figures: { 'false positives': 'false.events' },
  },
}

function listVariants({ includesEncryption = false }: Comparison, keyring: string): Variant[] {
  const unencrypted: Variant[] = [
    { label: 'murmur', system: 'murmur', flags: [] },
    { label: 'serf', system: 'serf', flags: [] },
  ]
  if (!includesEncryption) return unencrypted
  return [
    ...unencrypted,
    { label: 'murmur encrypted', system: 'murmur', flags: ['--opt', `rest=--keyring ${keyring}`] },
    { label: 'serf encrypted', system: 'serf', flags: ['--opt', 'encrypt=1'] },
  ]
}

async function measure(comparison: Comparison, variant: Variant, agents: number): Promise<void> {
  const [experiment = '', ...flags] = comparison.command.split(' ')
  const args = [...flags, '--n', String(agents), ...variant.flags]
  const results = []
  for (let i = 0; i < comparison.clusters; i++) {
    const result = await runLabExperiment(variant.system, experiment, args)
    if (result === undefined) process.exitCode = 1
    else results.push(result)
  }
  for (const [label, path] of Object.entries(comparison.figures)) {
    const values = results.flatMap((result) => getNumbersAtPath(result, path))
    console.log(`${variant.label}: ${label}: ${formatMedianAndRange(values)}`)
  }
}

async function compare(comparison: Comparison, agents: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-serf-'))
  try {
    const keyring = join(folder, 'keyring')
    writeFileSync(keyring, formatKeyLine(generateKey([])), { mode: 0o600 })
    const variants = listVariants(comparison, keyring)
    if (comparison.runsAlone)
      for (const variant of variants) await measure(comparison, variant, agents)
    else await Promise.all(variants.map((variant) => measure(comparison, variant, agents)))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const [name = '', agents] = process.argv.slice(2)
const selected = COMPARISONS[name]
const missing = await findMissingPrerequisites()
if (selected === undefined) {
  console.error(`bench/serf.ts ${Object.keys(COMPARISONS).join('|')} [AGENTS]`)
  process.exitCode = 2
} else if (missing.length > 0) {
  console.error(['The comparison with Serf needs:', ...missing].join('\n  '))
  process.exitCode = 1
} else await compare(selected, Number(agents ?? selected.agents))

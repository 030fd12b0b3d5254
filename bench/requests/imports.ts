/** Measures `murmur kv import` into three agents with replication factor 3. */
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Figure } from './figure.js'
import { createBenchKeyspace } from './load.js'
import { VoterCluster } from './voters.js'

const ROWS = 100_000
const VALUE = 'v'.repeat(100)
/** 10,000 rows a second. */
const TARGET_SECONDS = 10

export async function benchImport(rounds: number): Promise<Figure[]> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-imports-'))
  try {
    const file = join(folder, 'rows.csv')
    const lines = Array.from({ length: ROWS }, (_, i) => `row${i},${VALUE}\n`)
    writeFileSync(file, lines.join(''))
    const ours: number[] = []
    for (let round = 0; round < rounds; round++) ours.push(await timeImport(file))
    const what = `\`kv import\` of ${ROWS} new rows into three agents`
    return [{ what, unit: 's', ours, bar: { most: TARGET_SECONDS } }]
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Imports the file into a fresh cluster and returns the duration in seconds. */
async function timeImport(file: string): Promise<number> {
  const voters = new VoterCluster(['--kv'])
  try {
    await voters.start()
    await createBenchKeyspace(voters)
    const startedAt = performance.now()
    const command = voters.spawnCli('kv', 'import', 'bench', file, '--api', voters.apiAddress('n1'))
    await once(command, 'exit')
    if (command.exitCode !== 0) throw new Error(`the import ended with ${command.exitCode}`)
    return (performance.now() - startedAt) / 1000
  } finally {
    await voters.close()
  }
}

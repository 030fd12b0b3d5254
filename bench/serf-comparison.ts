/**
 * Runs each row of the comparison with Serf, alternating between the two systems on fresh clusters.
 * Rows with the same experiment and arguments share their runs.
 */
import { runLabExperiment, getNumbersAtPath, type LabMeasurement, type System } from './lab.js'
import { rows, type RowFigures, type RowPlan } from './serf-measures.js'

type Runs = Readonly<Record<System, readonly LabMeasurement[]>>

/**
 * @param only runs the rows whose name contains one of these strings; all rows if empty
 * @param maxRuns the maximum number of fresh clusters per row and system
 */
export async function* benchAgents(
  only: readonly string[],
  maxRuns: number,
  log: (line: string) => void,
): AsyncGenerator<RowFigures> {
  /** Keyed by experiment and arguments; bounded by the number of rows. */
  const cachedRuns = new Map<string, Runs>()
  for (const row of rows) {
    if (only.length > 0 && !only.some((part) => row.name.includes(part))) continue
    const wanted = {
      murmur: Math.min(maxRuns, row.runs),
      serf: Math.min(maxRuns, row.serfRuns ?? row.runs),
    }
    const key = [row.experiment, ...row.args].join(' ')
    const runs = cachedRuns.get(key) ?? (await runAlternately(row, wanted, log))
    cachedRuns.set(key, runs)
    yield collectRowFigures(row, runs, wanted)
  }
}

type RunCounts = Readonly<Record<System, number>>

async function runAlternately(
  row: RowPlan,
  runs: RunCounts,
  log: (line: string) => void,
): Promise<Runs> {
  const lists: Record<System, LabMeasurement[]> = { serf: [], murmur: [] }
  for (let i = 1; i <= runs.murmur; i++) {
    for (const system of ['serf', 'murmur'] as const) {
      if (i > runs[system]) continue
      const measured = await runLabExperiment(system, row.experiment, row.args)
      if (measured !== undefined) lists[system].push(measured)
      const result = JSON.stringify(measured?.result ?? 'aborted').slice(0, 200)
      log(`${row.name}, ${system} ${i}/${runs[system]}: ${result}`)
    }
  }
  return lists
}

function collectRowFigures(plan: RowPlan, runs: Runs, wanted: RunCounts): RowFigures {
  const read = (list: readonly LabMeasurement[]): number[] =>
    list.flatMap((measured) => getNumbersAtPath(measured, plan.resultPath))
  const serf = read(runs.serf)
  const murmur = read(runs.murmur)
  const failed = {
    serf: wanted.serf - runs.serf.length,
    murmur: wanted.murmur - runs.murmur.length,
  }
  return { name: plan.name, serf, murmur, failed }
}

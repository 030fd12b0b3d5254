/**
 * Runs each row of the comparison with Serf, alternating between the two systems on fresh clusters.
 * Rows with the same experiment and arguments share their runs.
 */
import { measure, numbersAt, type Measured, type System } from './lab.js'
import { rows, type RowFigures, type RowPlan } from './rows.js'

type Runs = Readonly<Record<System, readonly Measured[]>>

/**
 * @param only runs the rows whose name contains one of these strings; all rows if empty
 * @param most the maximum number of fresh clusters per row and system
 */
export async function* benchAgents(
  only: readonly string[],
  most: number,
  told: (line: string) => void,
): AsyncGenerator<RowFigures> {
  /** Keyed by experiment and arguments; bounded by the number of rows. */
  const done = new Map<string, Runs>()
  for (const row of rows) {
    if (only.length > 0 && !only.some((part) => row.name.includes(part))) continue
    const wanted = {
      murmur: Math.min(most, row.runs),
      serf: Math.min(most, row.theirs ?? row.runs),
    }
    const key = [row.experiment, ...row.args].join(' ')
    const runs = done.get(key) ?? (await inTurn(row, wanted, told))
    done.set(key, runs)
    yield figuresOf(row, runs, wanted)
  }
}

type Wanted = Readonly<Record<System, number>>

async function inTurn(row: RowPlan, runs: Wanted, told: (line: string) => void): Promise<Runs> {
  const lists: Record<System, Measured[]> = { serf: [], murmur: [] }
  for (let i = 1; i <= runs.murmur; i++) {
    for (const system of ['serf', 'murmur'] as const) {
      if (i > runs[system]) continue
      const measured = await measure(system, row.experiment, row.args)
      if (measured !== undefined) lists[system].push(measured)
      const result = JSON.stringify(measured?.result ?? 'aborted').slice(0, 200)
      told(`${row.name}, ${system} ${i}/${runs[system]}: ${result}`)
    }
  }
  return lists
}

function figuresOf(plan: RowPlan, runs: Runs, wanted: Wanted): RowFigures {
  const read = (list: readonly Measured[]): number[] =>
    list.flatMap((measured) => numbersAt(measured, plan.read))
  const serf = read(runs.serf)
  const murmur = read(runs.murmur)
  const failed = {
    serf: wanted.serf - runs.serf.length,
    murmur: wanted.murmur - runs.murmur.length,
  }
  return { name: plan.name, serf, murmur, failed }
}

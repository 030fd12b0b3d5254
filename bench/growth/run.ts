/**
 * The part of bench/growth.ts that runs in its own namespaces, in a temporary directory. When it
 * exits, the kernel kills all other processes.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import * as v from 'valibot'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { Random } from '../../src/base/random.ts'
import { listGrowthRows } from '../publish/growth-table.ts'
import { printRecord, type RecordOf } from '../publish/records.ts'
import { measureCase, withProfile, type Cost } from './measure.ts'
import { Subject } from './subject.ts'
import type { Sizes } from './application-requests.ts'
import type { Suite } from './suite.ts'
import { SUITES } from './suites.ts'

const RunOptions = v.object({
  seed: v.number(),
  limits: v.string(),
  cases: v.string(),
  profile: v.optional(v.string()),
})
export type RunOptions = v.InferOutput<typeof RunOptions>

if (process.pid !== 1) throw new Error('Run bench/growth.ts, which creates the namespaces.')
execFileSync('ip', ['link', 'set', 'lo', 'up'])
const options = v.parse(RunOptions, JSON.parse(process.argv[2] ?? ''))
const { seed } = options
const isSelected = ({ name }: { name: string }): boolean => new RegExp(options.cases).test(name)
const round = (value: number): number => Number(value.toPrecision(3))

/** A case that fails is reported, and has no cost. */
async function runSuite(suite: Suite, sizes: Sizes, profile?: string): Promise<Map<string, Cost>> {
  const costs = new Map<string, Cost>()
  const subject = new Subject()
  const index = SUITES.indexOf(suite)
  await suite.start(subject, sizes, seed)
  if (subject.hasApplication) await subject.ask({ kind: 'fill', suite: index, sizes })
  await suite.finishStart?.(subject)
  for (const each of suite.cases.filter(isSelected)) {
    const { name } = each
    const measure = () => measureCase(subject, each, sizes)
    try {
      if (each.prepare) await subject.ask({ kind: 'prepare', suite: index, name })
      const folder = profile && join(profile, name.replace(/\W+/g, '-'))
      costs.set(name, await (folder ? withProfile(subject, folder, measure) : measure()))
    } catch (error) {
      console.error(`${suite.name}, ${JSON.stringify(sizes)}, ${name}: ${errorMessage(error)}`)
      process.exitCode = 1
    }
  }
  await subject.stop()
  return costs
}

/** A size depends only on the seed and its names, not on what else is selected. */
function draw(name: string, [lowest, highest]: readonly [number, number]): number {
  return (
    lowest +
    Random.from(seed)
      .fork(name)
      .int(highest - lowest + 1)
  )
}

const records: RecordOf<'growth'>[] = []
for (const suite of SUITES.filter(({ cases }) => cases.some(isSelected))) {
  const limits = Object.entries(suite.limits).map(([limit, spans]) => {
    const name = `${suite.name}/${limit}`
    return {
      limit,
      name,
      small: draw(name, spans.small),
      large: spans.large && draw(name, spans.large),
    }
  })
  const sizes = Object.fromEntries(limits.map(({ limit, small }) => [limit, small]))
  let smallCosts: Map<string, Cost> | undefined
  for (const { limit, name, small, large } of limits) {
    if (large === undefined || !new RegExp(options.limits).test(name)) continue
    smallCosts ??= await runSuite(suite, sizes)
    const profile = options.profile && join(options.profile, name.replace(/\W+/g, '-'))
    const largeCosts = await runSuite(suite, { ...sizes, [limit]: large }, profile)
    const cases = suite.cases.flatMap((each) => {
      const before = smallCosts?.get(each.name)
      const after = largeCosts.get(each.name)
      if (before === undefined || after === undefined) return []
      return {
        name: each.name,
        isLinear: each.job.includes(limit),
        ...{ smallMs: round(before.cpuMs), largeMs: round(after.cpuMs) },
        ...{ smallMib: round(before.peakMib), largeMib: round(after.peakMib) },
      }
    })
    const record = { seed, suite: suite.name, limit, small, large, cases }
    records.push(record)
    printRecord('growth', record)
  }
}
if (records.length === 0) throw new Error('No case matches --limits and --cases.')
for (const row of listGrowthRows(records)) console.log(row.join(' | '))
process.stdout.write('', () => process.exit())

/**
 * Measures availability and link traffic across datacenters, with real agents and a round trip of
 * 100 ms. It needs Linux, root, and Debian's iproute2, vde-switch and vde-wirefilter. It takes
 * about six minutes per build, and exits with 1 if this build misses a target.
 *
 *   npm run bench:datacenters -- [failover] [local-quorum] [write-bytes] [add-datacenter] [hints]
 *                                [--released FOLDER] [--released-only]
 *
 * FOLDER is a built checkout of a release, which is measured after this build.
 */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import * as v from 'valibot'
import { EXPERIMENTS, LabFigure } from './experiments.js'
import { checkPrerequisites, runIsolated } from './network.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { released: { type: 'string' }, 'released-only': { type: 'boolean', default: false } },
})
const allNames = Object.keys(EXPERIMENTS)
const builds = [
  ...(values['released-only'] ? [] : [{ label: 'this build', folder: '../..' }]),
  ...(values.released === undefined
    ? []
    : [{ label: 'released', folder: resolve(values.released) }]),
].map(({ label, folder }) => ({
  label,
  cli: resolve(import.meta.dirname, folder, 'dist/murmur.js'),
}))

for (const name of positionals)
  if (!allNames.includes(name)) exitWithUsageError(`${name} is not one of ${allNames.join(', ')}.`)
if (builds.length === 0) exitWithUsageError('--released-only needs --released FOLDER.')
for (const { cli } of builds) if (!existsSync(cli)) exitWithUsageError(`${cli} does not exist.`)
checkPrerequisites()

console.log('| Figure | Build | Result | Target | Measured |\n|---|---|--:|---|---|')
for (const name of positionals.length === 0 ? allNames : positionals) {
  for (const { label, cli } of builds) {
    const output = await runIsolated(join(import.meta.dirname, 'run-experiment.ts'), [name, cli])
    const figures = v.parse(v.array(LabFigure), JSON.parse(output ?? '[]'))
    if (output === undefined) console.log(`| ${name} | ${label} | FAILED | | |`)
    for (const figure of figures) console.log(formatRow(figure, label))
    const isMissed = label === 'this build' && !figures.every(meetsTarget)
    if (output === undefined || isMissed) process.exitCode = 1
  }
}

function exitWithUsageError(message: string): never {
  console.error(message)
  process.exit(2)
}

function meetsTarget({ value, min = 0, max = Infinity }: LabFigure): boolean {
  return value !== null && value >= min && value <= max
}

function formatRow(figure: LabFigure, build: string): string {
  const { label, value, min, max, detail } = figure
  const result = value === null ? 'never' : value.toFixed(value < 50 ? 2 : 0)
  const target =
    min === undefined
      ? `at most ${max}`
      : max === undefined
        ? `at least ${min}`
        : `${min} to ${max}`
  const verdict = meetsTarget(figure) ? 'met' : 'MISSED'
  return `| ${label} | ${build} | ${result} | ${target}: ${verdict} | ${detail} |`
}

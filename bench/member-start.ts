/**
 * Measures the start of a member that never calls `ring()`. It bundles `/gossip` as the build does,
 * once whole and once without the ring's code, and starts the two in turns.
 *
 *   node bench/member-start.ts
 */
import { build, type Plugin } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as v from 'valibot'
import { gossipEntryOptions } from '../scripts/bundle.ts'
import { printRecord } from './publish/records.ts'

const STARTS = 31

const PROGRAM = `
  const { createMembership } = await import(process.argv[1])
  const cluster = await createMembership({ bind: '127.0.0.1:0', encryption: 'off' })
  await cluster.joined
  const { user, system } = process.cpuUsage()
  gc()
  const { rss, heapUsed, arrayBuffers } = process.memoryUsage()
  console.log(JSON.stringify([(user + system) / 1000, rss / 2 ** 20, (heapUsed + arrayBuffers) / 1024]))
  cluster.stop()`
const Start = v.tuple([v.number(), v.number(), v.number()])

const removeRingCode: Plugin = {
  name: 'without the ring',
  setup: (bundler) =>
    bundler.onLoad({ filter: /live-ring\.ts$/ }, () => ({
      contents: 'export class LiveRings { notifyIfChanged() {} stop() {} }',
    })),
}

async function bundle(hasRingCode: boolean) {
  const options = gossipEntryOptions()
  const outdir = resolve(`dist/bench/gossip-${hasRingCode ? 'whole' : 'without-ring'}`)
  const plugins = [...(options.plugins ?? []), ...(hasRingCode ? [] : [removeRingCode])]
  await build({ ...options, outdir, plugins, write: true })
  const starts: v.InferOutput<typeof Start>[] = []
  return { hasRingCode, url: pathToFileURL(`${outdir}/gossip.js`).href, starts }
}

const bundles = [await bundle(true), await bundle(false)]
for (let i = 0; i < STARTS; i++)
  for (const { url, starts } of bundles) {
    const args = ['--expose-gc', '--input-type=module', '--eval', PROGRAM, url]
    starts.push(
      v.parse(Start, JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))),
    )
  }
for (const { hasRingCode, starts } of bundles)
  printRecord('member-start', {
    hasRingCode,
    cpuMs: starts.map(([cpuMs]) => cpuMs),
    residentMib: starts.map(([, residentMib]) => residentMib),
    heapKib: starts.map(([, , heapKib]) => heapKib),
  })

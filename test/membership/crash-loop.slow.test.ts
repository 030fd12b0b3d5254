/**
 * Kills and restarts 20 real processes in turn, beside a seed that keeps running. The soak does so
 * for ten minutes with the default retention of past instances.
 */
import { expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { at } from '../../src/base/assert.ts'
import { freeAddress } from '../harness/ports.ts'
import { sample } from '../harness/soak.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'
import type { MemberReport } from './member-process.ts'

const LOOPING_MEMBERS = 20
const RESTARTS = sample(600, 40)
const RESTART_INTERVAL_MS = sample(1000, 100)
/** Holds a successor beside each member, but not all past instances. */
const MAX_MEMBERS = 2 * (LOOPING_MEMBERS + 1)
const GOSSIP = { maxMembers: MAX_MEMBERS, ...sample({}, { minTombstoneAge: 3000 }) }

async function readReport(child: ChildProcess): Promise<MemberReport> {
  const [report] = (await once(child, 'message')) as [MemberReport]
  return report
}

function requestReport(child: ChildProcess): Promise<MemberReport> {
  child.send('report')
  return readReport(child)
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit')
}

test(
  'members in a crash loop leave a bounded table and a correct list at every member',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'murmur-crash-loop-'))
    const outfile = join(folder, 'member.mjs')
    const entryPoints = ['test/membership/member-process.ts']
    await build({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm' })
    const addresses: string[] = []
    for (let i = 0; i <= LOOPING_MEMBERS; i++) addresses.push(await freeAddress())
    const children: ChildProcess[] = []
    const start = async (index: number): Promise<void> => {
      const bind = at(addresses, index)
      const seeds = addresses.slice(0, 1)
      const options = JSON.stringify({ name: `m${index}`, bind, seeds, gossip: GOSSIP })
      children[index] = fork(outfile, [options], { execArgv: [] })
      await readReport(at(children, index))
    }
    const checkAll = async (): Promise<MemberReport[]> => {
      const reports = await Promise.all(children.map(requestReport))
      for (const { listed, fromEvents, warningCodes } of reports) {
        expect(fromEvents).toEqual(listed)
        expect(warningCodes).not.toContain('members.full')
      }
      return reports
    }
    try {
      for (const index of addresses.keys()) await start(index)
      for (let restart = 0; restart < RESTARTS; restart++) {
        const index = 1 + (restart % LOOPING_MEMBERS)
        await kill(at(children, index))
        await Promise.all([start(index), sleep(RESTART_INTERVAL_MS)])
        await checkAll()
      }
      // In the soak, the restarts of the last five and a half minutes are still remembered.
      const maxTableSize = children.length + sample(0.6 * RESTARTS, 0)
      await until(async () => {
        const reports = await checkAll()
        const running = reports
          .map(({ id }) => id)
          .sort()
          .join()
        return reports.every(
          ({ listed, tableSize }) => listed.join() === running && tableSize <= maxTableSize,
        )
      })
    } finally {
      await Promise.all(children.map(kill))
      rmSync(folder, { recursive: true })
    }
  },
  RESTARTS * RESTART_INTERVAL_MS + 2 * TEST_TIMEOUT_MS,
)

/**
 * Runs the PostgreSQL example (Debian's PostgreSQL and Patroni over three agents) under host
 * failures. Only one server may accept writes at a time, and no acknowledged row may be lost.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { membersOf, missing, primaryOf, threeHosts } from '../../../examples/postgresql/hosts.js'
import type { Host } from '../../../examples/postgresql/hosts.js'
import { known } from '../../../src/base/assert.js'
import { buildCommand, freeBasePort } from '../../cli/live-cluster.js'
import { soaking } from '../../soak.js'
import { until } from '../../until.js'
import { nth } from '../../world/story.js'
import { Writers } from './writers.js'

/** The number of faults in the soak test: a mix of crashes and 10 s pauses. */
const TROUBLES = 50

const lacks = missing()
const here = lacks === '' ? describe : describe.skip

here(`three PostgreSQL servers with Patroni${lacks === '' ? '' : `: ${lacks} is missing`}`, () => {
  let folder = ''
  let hosts: readonly Host[] = []
  let writers: Writers

  beforeAll(async () => {
    await buildCommand()
    folder = mkdtempSync(join(tmpdir(), 'murmur-postgresql-'))
    hosts = threeHosts({ folder, port: await freeBasePort(), loopWait: 2 })
    writers = new Writers(hosts)
    for (const host of hosts) host.start()
    await until(async () => (await roles()).join() === 'leader,replica,sync_standby')
    writers.begin()
  })

  afterAll(async () => {
    writers.stop()
    await Promise.all(hosts.map((host) => host.stop()))
    rmSync(folder, { recursive: true, force: true })
  })

  /** Returns the sorted roles of the running servers. */
  async function roles(): Promise<readonly string[]> {
    const running = (await membersOf(hosts)).filter(({ state }) => /running|streaming/.test(state))
    return running.map(({ role }) => role).sort()
  }

  async function primary(): Promise<Host> {
    let name: string | undefined
    await until(async () => (name = primaryOf(await membersOf(hosts))) !== undefined)
    return known(
      hosts.find((host) => host.name === name),
      'the primary',
    )
  }

  /**
   * Waits until the host's agent, Patroni and database are healthy again. Other hosts may notice
   * later.
   */
  async function back({ api, rest }: Host): Promise<void> {
    const urls = [`http://${api}/readyz`, `http://127.0.0.1:${rest}/health`]
    for (const url of urls)
      await until(async () => (await fetch(url).catch(() => undefined))?.ok === true, url)
    // A restarted lock voter has a grace period before it votes.
    await sleep(5000)
  }

  /** Returns the servers that accepted writes, in order, with consecutive repeats removed. */
  function turns(): readonly string[] {
    const names = writers.written.map(({ by }) => by)
    return names.filter((name, at) => name !== names[at - 1])
  }

  const whole = soaking ? [`agents restart, and other hosts have ${TROUBLES} troubles`] : []
  for (const name of whole)
    test(
      `the primary does not change when ${name}`,
      async () => {
        const first = await primary()
        for (const host of hosts) {
          await host.restartAgent()
          await back(host)
        }
        const server = first.server()
        const others = hosts.filter((host) => host !== first)
        for (let i = 0; i < TROUBLES; i++) {
          const other = nth(others, i % 2)
          if (i % 4 < 2) {
            other.freeze(true)
            await sleep(10_000)
            other.freeze(false)
          } else {
            other.kill()
            await sleep(2000)
            other.start()
          }
          await back(other)
          expect([turns(), first.server()]).toEqual([[first.name], server])
        }
      },
      TROUBLES * 60_000,
    )

  test("a standby takes over with all acknowledged rows when the primary's host dies", async () => {
    const first = await primary()
    await until(() => writers.written.length > 20)
    first.kill()
    await until(() => turns().length > 1)
    const second = await primary()
    const count = writers.written.length
    await until(() => writers.written.length > count + 20)
    expect(turns()).toEqual([first.name, second.name])
    const acknowledged = writers.written.map(({ row }) => row)
    const kept = new Set(await writers.rowsAt(second))
    expect(acknowledged.filter((row) => !kept.has(row))).toEqual([])
  })
})

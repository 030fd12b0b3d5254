/**
 * Runs the PostgreSQL example (Debian's PostgreSQL and Patroni over three agents) under host
 * failures. Only one server may accept writes at a time, and no acknowledged row may be lost.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  fetchMembers,
  findMissingProgram,
  findPrimary,
  createHosts,
} from '../../../examples/postgresql/hosts.js'
import type { Host } from '../../../examples/postgresql/hosts.js'
import { assertDefined } from '../../../src/base/assert.ts'
import { ensureBuilt, freeBasePort } from '../../harness/live-cluster.ts'
import { sample } from '../../harness/soak.ts'
import { until } from '../../harness/until.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { Writers } from './writers.ts'

/** The number of faults: a mix of crashes and 10 s pauses. */
const FAULT_COUNT = sample(50, 3)

const missingProgram = findMissingProgram()
const describeWithPostgres = missingProgram === '' ? describe : describe.skip

describeWithPostgres(
  `three PostgreSQL servers with Patroni${missingProgram === '' ? '' : `: ${missingProgram} is missing`}`,
  () => {
    let folder = ''
    let hosts: readonly Host[] = []
    let writers: Writers

    beforeAll(async () => {
      await ensureBuilt()
      folder = mkdtempSync(join(tmpdir(), 'murmur-postgresql-'))
      hosts = createHosts({ folder, port: await freeBasePort(), loopWait: 2 })
      writers = new Writers(hosts)
      for (const host of hosts) host.start()
      await until(async () => (await fetchRoles()).join() === 'leader,replica,sync_standby')
      writers.start()
    })

    afterAll(async () => {
      writers.stop()
      await Promise.all(hosts.map((host) => host.stop()))
      rmSync(folder, { recursive: true, force: true })
    })

    /** Returns the sorted roles of the running servers. */
    async function fetchRoles(): Promise<readonly string[]> {
      const running = (await fetchMembers(hosts)).filter(({ state }) =>
        /running|streaming/.test(state),
      )
      return running.map(({ role }) => role).sort()
    }

    async function waitForPrimary(): Promise<Host> {
      let name: string | undefined
      await until(async () => (name = findPrimary(await fetchMembers(hosts))) !== undefined)
      return assertDefined(
        hosts.find((host) => host.name === name),
        'the primary',
      )
    }

    /**
     * Waits until the host's agent, Patroni and database are healthy again. Other hosts may notice
     * later.
     */
    async function waitForRecovery({ api, rest }: Host): Promise<void> {
      const urls = [`http://${api}/readyz`, `http://127.0.0.1:${rest}/health`]
      for (const url of urls)
        await until(async () => (await fetch(url).catch(() => undefined))?.ok === true, url)
      // A restarted lock voter has a grace period before it votes.
      await sleep(5000)
    }

    /** Returns the servers that accepted writes, in order, with consecutive repeats removed. */
    function primarySequence(): readonly string[] {
      const names = writers.written.map(({ by }) => by)
      return names.filter((name, at) => name !== names[at - 1])
    }

    /** Restarts each agent, then pauses and crashes the hosts of the standbys. */
    async function expectPrimaryIsStable(): Promise<void> {
      const first = await waitForPrimary()
      for (const host of hosts) {
        await host.restartAgent()
        await waitForRecovery(host)
      }
      const server = first.server()
      const others = hosts.filter((host) => host !== first)
      for (let i = 0; i < FAULT_COUNT; i++) {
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
        await waitForRecovery(other)
        expect([primarySequence(), first.server()]).toEqual([[first.name], server])
      }
    }

    /** Kills the primary's host. A standby must take over with all acknowledged rows. */
    async function expectFailover(): Promise<void> {
      const first = await waitForPrimary()
      await until(() => writers.written.length > 20)
      first.kill()
      await until(() => primarySequence().length > 1)
      const second = await waitForPrimary()
      const count = writers.written.length
      await until(() => writers.written.length > count + 20)
      expect(primarySequence()).toEqual([first.name, second.name])
      const acknowledged = writers.written.map(({ row }) => row)
      const stored = new Set(await writers.selectRows(second))
      expect(acknowledged.filter((row) => !stored.has(row))).toEqual([])
    }

    test(
      `the primary outlasts agent restarts and ${FAULT_COUNT} faults of other hosts, and a standby takes over when it dies`,
      async () => {
        await expectPrimaryIsStable()
        await expectFailover()
      },
      1_200_000 + FAULT_COUNT * 60_000,
    )
  },
)

/**
 * Tests gossip-only members with an agent and a member of the last release. Set
 * MURMUR_RELEASED to that release's dist/murmur.js; otherwise it is built from the git history.
 */
import { expect, test } from '@jest/globals'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import type { ClusterMember } from '../../src/entry/gossip.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { findMetadata, listNames, setUpMembershipFixture } from './fixture.ts'
import { getMachine } from './machine.ts'

const startMember = setUpMembershipFixture()

/** Runs a member of the given library, and prints its list repeatedly. */
const OLD_MEMBER = `
  const { createMembership } = await import(process.argv[1])
  const membership = await createMembership(JSON.parse(process.argv[2]))
  setInterval(() => console.log(JSON.stringify(membership.members())), 100)`

test('members join, update, leave and fail in a ring of a released agent', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-released-'))
  const cli = process.env['MURMUR_RELEASED'] ?? buildCommit(LAST_RELEASE)
  const flags = ['--new', '--name', 'old', '--bind', '127.0.0.1:0', '--api', '127.0.0.1:0']
  const agent = spawn(process.execPath, [cli, 'agent', ...flags, '--data-dir', join(folder, 'old')])
  const exit = once(agent, 'exit')
  let log = ''
  agent.stdout.on('data', (chunk) => (log += String(chunk)))
  try {
    await until(() => log.includes('ring.founded'))
    const api = /agent\.ready .*api=(\S+)/.exec(log)?.[1] ?? ''
    // A synchronous call would pause the members, which run in this process.
    const runCli = async (...args: readonly string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [cli, ...args, '--api', api])).stdout
    const token = /murmur1-\S+/.exec(await runCli('cluster', 'join-token'))?.[0] ?? ''

    // The second member has no seed but the agent, so it finds the first through the agent.
    const a = await startMember('a', { join: token, metadata: { role: 'cache' } })
    const b = await startMember('b', { join: token })
    await until(() => [a, b].every((member) => listNames(member).join() === 'a,b,old'))

    await runCli('tag', 'set', 'role=db')
    await until(() => findMetadata(b, 'old')?.['role'] === 'db')
    await until(async () => /TAG_ROLE:\d+:cache/.test(await runCli('gossipinfo')))

    await a.membership.leave()
    await until(() => log.includes('member.left a '))
    b.membership.stop()
    await until(() => log.includes('member.down b '))
    expect(log).not.toContain('member.down a ')

    // The agent's table comes to match that of a member which forgets both, or its `status` would
    // wait for the same view forever.
    const c = await startMember('c', { join: token, gossip: { minTombstoneAge: 20_000 } })
    await c.membership.joined
    const { table } = getMachine(c.membership).gossip
    await until(async () => {
      const { digest } = JSON.parse(await runCli('gossipinfo', '--json')) as { digest: string }
      return parseInt(digest, 16) === table.digest
    })
    expect(listNames(c)).toEqual(['c', 'old'])
  } finally {
    agent.kill('SIGKILL')
    await exit
    rmSync(folder, { recursive: true })
  }
})

test('members of both versions follow restarts and compacted metadata, and tolerate a full table', async () => {
  const cli = process.env['MURMUR_RELEASED'] ?? buildCommit(LAST_RELEASE)
  const entry = join(dirname(cli), 'entry/gossip.js')
  const seed = await startMember('seed', {
    encryption: 'off',
    gossip: { maxMembers: 2, maxMetadataBytes: 1024 },
  })
  const blocker = await startMember('blocker', { encryption: 'off', seeds: [seed.address] })
  await blocker.membership.joined
  const options = {
    name: 'old',
    bind: await freeAddress(),
    seeds: [seed.address],
    encryption: 'off',
  }
  let seen: ClusterMember[] = []
  const startOld = () => {
    const child = spawn(process.execPath, [
      '--input-type=module',
      '-e',
      OLD_MEMBER,
      entry,
      JSON.stringify(options),
    ])
    createInterface(child.stdout).on('line', (line) => (seen = JSON.parse(line) as ClusterMember[]))
    return { child, exit: once(child, 'exit') }
  }
  let old = startOld()
  try {
    await until(() => seed.warningCodes.includes('members.full'))
    await blocker.membership.leave()
    await until(() => listNames(seed).join() === 'old,seed')

    const keyOf = (round: number): string => `${'k'.repeat(50)}${round}`
    for (let round = 0; round < 40; round++) seed.membership.setMetadata({ [keyOf(round)]: '' })
    await until(
      () =>
        Object.keys(seen.find(({ name }) => name === 'seed')?.metadata ?? {}).join() === keyOf(39),
    )

    const before = seed.events.length
    old.child.kill('SIGKILL')
    await old.exit
    old = startOld()
    await until(() => seed.events.length >= before + 2)
    expect(seed.events.slice(before, before + 2)).toEqual(['failure old', 'join old'])
  } finally {
    old.child.kill('SIGKILL')
    await old.exit
  }
})

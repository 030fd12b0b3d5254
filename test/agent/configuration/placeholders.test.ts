/** Tests placeholders such as `${ZONE}`, which the agent would take literally. */
import { expect, test } from '@jest/globals'
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { getExitCode } from '../../../src/agent/process/exit-codes.ts'
import { encodeJoinToken } from '../../../src/agent/keys/join-token.ts'
import { generateKey } from '../../../src/agent/keys/keyring.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base: folder, start } = setUpAgentFixture({ api: 'off' })
const REFUSED = ['setting.placeholder']

/** Runs `agent --check` with a configuration file. */
async function check(settings: object, env = {}) {
  const file = join(folder, 'agent.json')
  const defaults = { bind: '127.0.0.1:0', api: 'off', dataDir: join(folder, 'data') }
  writeFileSync(file, JSON.stringify({ ...defaults, ...settings }))
  const context = Object.assign(new FakeContext(), { env })
  expect(await runCli(['agent', '--config', file, '--check', '--json'], context)).toBe(0)
  const texts = v.array(v.string())
  return v.parse(v.looseObject({ notes: texts, problems: texts }), JSON.parse(context.out.text))
}

test('a new node refuses a placeholder, and a node that has run keeps it', async () => {
  const dataDir = join(folder, '${DATA}')
  await expect(start('a', { dataDir })).rejects.toMatchObject({ code: 'setting.placeholder' })
  expect([getExitCode('setting.placeholder'), existsSync(dataDir)]).toEqual([2, false])
  const first = await start('a')
  await first.stop('now')
  renameSync(join(folder, 'a'), dataDir)
  expect((await start('a', { dataDir, bind: first.address })).hostId).toBe(first.hostId)
})

test('a new node accepts the cluster name in its join token', async () => {
  const token = encodeJoinToken({ cluster: '${APP}', seeds: ['127.0.0.1:1'], key: generateKey([]) })
  const refused = await check({ cluster: '${APP}' })
  expect(refused.notes.join()).toContain('--join FILE')
  expect(await check({ join: token })).toMatchObject({ cluster: '${APP}', problems: [] })
})

test.each(['name', 'cluster', 'dc', 'rack', 'dataDir'])(
  'a placeholder in %s is refused until the variable that the note names is set',
  async (key) => {
    const toValue = (text: string): string => (key === 'dataDir' ? join(folder, text) : text)
    const settings = { [key]: toValue('${VALUE}') }
    const { notes, problems } = await check(settings)
    expect(problems).toEqual(REFUSED)
    const [variable = ''] = /MURMUR_\w+/.exec(notes.join()) ?? []
    expect(await check(settings, { [variable]: toValue('actual') })).toMatchObject({
      notes: [],
      ...(key !== 'dataDir' && { [key]: 'actual' }),
    })
  },
)

test('a variable in the command of a health check causes no note', async () => {
  expect((await check({ service: ['web:80 command=test -e ${HOME}'] })).notes).toEqual([])
})

test.each(['${ZONE}', 'r${ZONE}', '$(ZONE)', '{{ zone }}', '$ZONE', '$_zone', 'eu-$ZONE'])(
  'the rack %s is refused',
  async (rack) => expect((await check({ rack })).problems).toEqual(REFUSED),
)

test.each(['a$b', 'é$b', '1$b', 'share$', '$1', '{a}'])(
  'the rack %s causes no note',
  async (rack) => expect((await check({ rack })).notes).toEqual([]),
)

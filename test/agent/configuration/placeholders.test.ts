/** Tests the notes about placeholders such as `${ZONE}`, which the agent takes literally. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { runCli } from '../../../src/cli/run.js'
import { FakeContext } from '../../cli/fake-context.js'

let folder = ''
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'murmur-placeholders-'))))
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Runs `agent --check --strict` with a configuration file, and demands that it passes. */
async function check(settings: object, env = {}): Promise<{ readonly notes: readonly string[] }> {
  const file = join(folder, 'agent.json')
  const defaults = { bind: '127.0.0.1:0', api: 'off', dataDir: join(folder, 'data') }
  writeFileSync(file, JSON.stringify({ ...defaults, ...settings }))
  const context = Object.assign(new FakeContext(), { env })
  expect(await runCli(['agent', '--config', file, '--check', '--strict', '--json'], context)).toBe(
    0,
  )
  return v.parse(v.looseObject({ notes: v.array(v.string()) }), JSON.parse(context.out.text))
}

test.each(['name', 'cluster', 'dc', 'rack', 'dataDir'])(
  'a placeholder in %s causes a note, which ends once the variable that it names is set',
  async (key) => {
    const toValue = (text: string): string => (key === 'dataDir' ? join(folder, text) : text)
    const settings = { [key]: toValue('${VALUE}') }
    const { notes } = await check(settings)
    expect(notes).toHaveLength(1)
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
  'the rack %s causes a note',
  async (rack) => expect((await check({ rack })).notes).toHaveLength(1),
)

test.each(['a$b', 'é$b', '1$b', 'share$', '$1', '{a}'])(
  'the rack %s causes no note',
  async (rack) => expect((await check({ rack })).notes).toEqual([]),
)

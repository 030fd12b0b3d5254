/**
 * Checks that the golden protocol scripts still produce their recorded output. After an intended
 * protocol change, regenerate them with `npm run regenerate -- golden` and review the diff.
 */
import { describe, expect, test } from '@jest/globals'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { keepSeeds } from '../harness/seed-shift.ts'
import { commands, runScript } from './script.ts'

keepSeeds('the scripts are golden traces')

const folder = fileURLToPath(new URL('scripts/', import.meta.url))
const scripts = readdirSync(folder).filter((name) => name.endsWith('.txt'))
const rewriting = process.env['GOLDEN'] === 'rewrite'

test.each(scripts)(
  '%s produces its recorded output (update it with npm run regenerate -- golden)',
  (name) => {
    const path = join(folder, name)
    const script = readFileSync(path, 'utf8')
    const actual = runScript(script)
    if (rewriting) writeFileSync(path, actual)
    else expect(actual).toBe(script)
  },
)

describe('the golden scripts', () => {
  const all = scripts.map((name) => readFileSync(join(folder, name), 'utf8')).join('\n')

  test('exist, and each starts with a description', () => {
    expect(scripts.length).toBeGreaterThanOrEqual(10)
    for (const name of scripts) expect(readFileSync(join(folder, name), 'utf8')).toMatch(/^# .+\./)
  })

  test('use every command, and contain no errors or timeouts', () => {
    const used = new Set([...all.matchAll(/^> (\S+)/gm)].map((match) => match[1]))
    expect(commands.map(({ name }) => name).filter((name) => !used.has(name))).toEqual([])
    expect(all).not.toMatch(/there is no |write it as|in two minutes/)
  })

  test('have a README that lists every command', () => {
    const page = readFileSync(new URL('README.md', import.meta.url), 'utf8')
    const missing = commands.filter(
      ({ usage, description }) => !page.includes(`| \`${usage}\` | ${description} |`),
    )
    expect(missing.map(({ usage, description }) => `| \`${usage}\` | ${description} |`)).toEqual([])
  })

  test('print an error directly below an invalid command', () => {
    const invalidScript = '# Wrong.\n> cluster a\n> cras a\n> crash b\n'
    expect(runScript(invalidScript).split('\n')).toEqual([
      '# Wrong.',
      '> cluster a',
      'a knows itself at 0.005 s',
      '',
      '> cras a',
      'there is no command cras',
      '',
      '> crash b',
      'there is no node b; write it as crash NODE...',
      '',
    ])
  })
})

/** Runs the sharded cache, which is also the manual's recipe. */
import { afterAll, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { ensureBuilt } from '../harness/built.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'

const EXAMPLE = 'examples/sharded-cache.ts'
/** Some begin with two slashes, which a URL parser takes for the start of a host name. */
const PATHS = Array.from({ length: 40 }, (_, i) => `${i % 2 === 0 ? '/' : '//'}user-${i}`)

const children: ChildProcess[] = []
afterAll(() => {
  for (const child of children) child.kill()
})

async function startInstance(...seeds: string[]) {
  const url = `http://${await freeAddress()}`
  const address = await freeAddress()
  // With a final slash, as a browser shows it.
  const args = [EXAMPLE, `${url}/`, address, ...seeds]
  const child = spawn(process.execPath, args, { stdio: 'inherit' })
  children.push(child)
  await until(() =>
    fetch(url).then(
      () => true,
      () => false,
    ),
  )
  return { url, address, child }
}

/** Returns the body of each response, or its status if that is not 200. */
function requestAll(url: string, init?: RequestInit): Promise<(string | number)[]> {
  return Promise.all(
    PATHS.map(async (path) => {
      const response = await fetch(url + path, init)
      const text = await response.text()
      return response.ok ? text : response.status
    }),
  )
}

test('the manual shows the example', () => {
  expect(readFileSync('docs/membership.md', 'utf8')).toContain(readFileSync(EXAMPLE, 'utf8'))
})

test('any instance finds a value, and a key that returns has no outdated one', async () => {
  await ensureBuilt()
  const a = await startInstance()
  expect(new Set(await requestAll(a.url, { method: 'PUT', body: 'old' }))).toEqual(new Set(['old']))

  const b = await startInstance(a.address)
  // An instance rejects a forwarded request for a key of another.
  await until(async () => (await requestAll(a.url, { headers: { hop: '1' } })).includes(503))
  await requestAll(b.url, { method: 'PUT', body: 'new' })
  expect(new Set(await requestAll(a.url))).toEqual(new Set(['new']))
  expect(new Set(await requestAll(a.url, { method: 'DELETE' }))).toEqual(new Set([405]))
  for (const path of PATHS) await fetch(b.url + path, { method: 'PUT', body: path })
  expect(await requestAll(a.url)).toEqual(PATHS)
  await requestAll(b.url, { method: 'PUT', body: 'new' })

  b.child.kill('SIGKILL')
  await until(async () => !(await requestAll(a.url)).includes(503))
  expect(new Set(await requestAll(a.url))).toEqual(new Set(['new', 404]))
})

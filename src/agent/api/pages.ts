/**
 * `GET /` and `/runbook`: the pages for people, each one file that the build has made. It is read when
 * somebody asks for it, and not kept.
 */
import { readFile } from 'node:fs/promises'
import { refuse } from './refusal.js'
import { HttpAnswer } from './answer.js'

/** From a chunk of the command, from the modules of the library, and from the source. */
const PLACES = ['..', '../..', '../../../dist']

const HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  // The page says itself what it may load; that nobody frames it only a header can say.
  'content-security-policy': "frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-cache',
}

export async function servePage(name: 'dashboard' | 'runbook'): Promise<HttpAnswer> {
  for (const place of PLACES) {
    const path = new URL(`${place}/${name}.html`, import.meta.url)
    const page = await readFile(path).catch(() => undefined)
    if (page !== undefined) return new HttpAnswer(200, page, HEADERS)
  }
  const message = 'This build of the agent does not include the web pages.'
  return refuse(404, 'dashboard.missing', message, 'Run `npm run build`, then reload.')
}

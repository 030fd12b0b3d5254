/**
 * `GET /` and `/runbook`: the web pages, each built as a single HTML file. They are read on every
 * request and not cached.
 */
import { errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { readBuiltPage } from '../../common/agent/built-pages.ts'

const HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  // The page declares the rest of its policy itself, but `frame-ancestors` works only as a header.
  'content-security-policy': "frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-cache',
}

export async function servePage(name: 'dashboard' | 'runbook'): Promise<HttpResponse> {
  const page = await readBuiltPage(name)
  if (page !== undefined) return new HttpResponse(200, page, HEADERS)
  const message = 'This build of the agent does not include the web pages.'
  const next =
    `In a checkout, run \`npm run build\`. In a bundled application, ` +
    `copy ${name}.html from the package's dist folder next to the bundle.`
  return errorResponse(404, 'dashboard.missing', message, next)
}

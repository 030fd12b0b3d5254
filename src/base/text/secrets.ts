/**
 * Recognizes and redacts secrets. Commands and requests are rejected if they have a token where
 * others could read it. Logs, error messages, audit events and check outputs are redacted.
 */
import { isTooDeep, tryParseJson } from '../wire/json.ts'

const REDACTED = '[redacted]'

/**
 * A join token or an API token. A join token starts with a capital letter, which tells even a
 * truncated one from a host name such as `murmur1-eu-west`. URL parsers lower the case of a host.
 * An API token has a capital letter somewhere, unlike the name of a metric.
 */
const TOKEN = /(murmur1-)(?:[A-Z][\w-]{11,}|[\w-]{57,})|(murmur_)(?=[\w-]{0,42}[A-Z])[\w-]{43,}/g
/** The user and password of a URL. People leave `/`, `#` and `@` in a password unescaped. */
const URL_USER = /(?<=:\/\/)(?:[^\s/?#"]+|[^\s/?#":]*:(?!\d+(?:[/?#]|$))[^\s"]*)@/g
/** The value of a URL parameter whose name suggests a secret. */
const SECRET_PARAMETER =
  /(\S[?&][\w.-]{0,32}(?:token|key|secret|password|passwd|auth|signature)=)[^\s&"'`]+/gi
/** Matches every text that one of the three patterns above matches, and is much quicker. */
const MAY_HAVE_SECRET = /murmur|[@?&]/
/** Request fields that are never shown, such as the headers of a health check. */
const PRIVATE_FIELD = /^(headers?|body|token|secret|password|script|(script)?args|command)$/i

/** Whether the text contains a join token or an API token. */
export function containsToken(text: string): boolean {
  return text.includes('murmur') && text.search(TOKEN) >= 0
}

/** Redacts tokens, and the credentials in URLs. Call it before truncating the text. */
export function redactSecrets(text: string): string {
  if (!MAY_HAVE_SECRET.test(text)) return text
  return text
    .replace(TOKEN, `$1$2${REDACTED}`)
    .replace(URL_USER, '')
    .replace(SECRET_PARAMETER, `$1${REDACTED}`)
}

/** Applies `redactSecrets` to every string in a nested value. */
export function redactDeep<T>(value: T): T
export function redactDeep(value: unknown): unknown {
  if (typeof value === 'string') return redactSecrets(value)
  if (Array.isArray(value)) return value.map((each: unknown) => redactDeep(each))
  if (typeof value !== 'object' || value === null) return value
  const copy: Record<string, unknown> = { ...value }
  for (const key of Object.keys(copy)) copy[key] = redactDeep(copy[key])
  return copy
}

/** Returns a URL or a path without its credentials and query, in which anything may be secret. */
export function stripUrl(url: string): string {
  return url.replace(URL_USER, '').replace(/\?\S+/g, '')
}

/**
 * Returns the part of a request body that others may get to see: without private fields, and
 * without the credentials and queries of URLs. Tokens elsewhere remain.
 */
export function stripPrivateFields(body: string): string {
  if (!/^\s*[[{]/.test(body)) return stripUrl(body)
  const parsed = tryParseJson(body)
  // The fields of malformed JSON cannot be told apart.
  if (parsed === undefined || isTooDeep(parsed)) return REDACTED
  return JSON.stringify(parsed, (name, value: unknown) => {
    if (PRIVATE_FIELD.test(name) && value !== null && value !== '') return REDACTED
    return typeof value === 'string' ? stripUrl(value) : value
  })
}

/** Where the API of an agent is. */

/** Where the API of an agent listens by default. */
export const DEFAULT_API = '127.0.0.1:7980'
const DEFAULT_PORT = 7980

/** The fact by which a node tells all where its API is. */
export const API_FACT = 'apiAddress'
/** `https` where that API speaks it, else absent. Agents of earlier releases do not say it. */
export const SCHEME_FACT = 'apiScheme'

/**
 * The URL of an agent, without a slash at its end, from HOST:PORT, a bare host or an HTTP URL;
 * `unix:PATH` stays as it is. undefined where the text is none of these. Only a URL may have a path:
 * that of a proxy before the agent.
 */
export function agentUrl(given: string): string | undefined {
  if (socketPathOf(given) !== undefined) return given
  // A port alone: a URL would take 7980 for the address 0.0.31.44.
  if (/^[1-9]\d{0,4}$/.test(given)) return undefined
  const isUrl = /^https?:\/\//i.test(given)
  const text = isUrl ? given : `http://${withPort(given)}`
  // The paths of requests are put behind the address, so it cannot have a query or a fragment.
  if (/[?#]/.test(text) || !URL.canParse(text)) return undefined
  const { href, origin } = new URL(text)
  return isUrl || href === `${origin}/` ? href.replace(/\/+$/, '') : undefined
}

/** The path of the socket that `unix:PATH` names; undefined for any other address. */
export function socketPathOf(url: string): string | undefined {
  return /^unix:(.*\/.*)$/.exec(url)?.[1]
}

function withPort(host: string): string {
  return /:\d+$/.test(host) ? host : `${host}:${DEFAULT_PORT}`
}

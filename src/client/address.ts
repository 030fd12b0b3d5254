/** Parses and defaults the address of an agent's API. */

/** The address on which an agent's API listens by default. */
export const DEFAULT_API = '127.0.0.1:7980'
const DEFAULT_PORT = 7980

/**
 * Converts HOST:PORT, a bare host or an HTTP URL to a URL without a trailing slash. `unix:PATH` is
 * returned unchanged. Only a URL may have a path, for a proxy in front of the agent.
 *
 * @returns undefined if the address has none of these forms
 */
export function parseAgentUrl(address: string): string | undefined {
  if (parseSocketPath(address) !== undefined) return address
  // Reject a bare port: the URL parser would read 7980 as the address 0.0.31.44.
  if (/^[1-9]\d{0,4}$/.test(address)) return undefined
  const isUrl = /^https?:\/\//i.test(address)
  const text = isUrl ? address : `http://${withDefaultPort(address)}`
  // Request paths are appended to the address, so it cannot have a query or a fragment.
  if (/[?#]/.test(text) || !URL.canParse(text)) return undefined
  const { href, origin } = new URL(text)
  return isUrl || href === `${origin}/` ? href.replace(/\/+$/, '') : undefined
}

/** Returns the socket path of a `unix:PATH` address, or undefined for any other address. */
export function parseSocketPath(url: string): string | undefined {
  return /^unix:(.*\/.*)$/.exec(url)?.[1]
}

function withDefaultPort(host: string): string {
  return /:\d+$/.test(host) ? host : `${host}:${DEFAULT_PORT}`
}

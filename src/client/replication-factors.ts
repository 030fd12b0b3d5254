/** Parses replication factors as users type them, for the CLI and the dashboard. */

/** Whether the text is one factor for every datacenter, such as `3`. */
export function isBareFactor(text: string): boolean {
  return /^[\d/]+$/.test(text)
}

/**
 * Converts the text to the API's form. Returns undefined if it is invalid.
 * @param text `dc1=3,dc2=2`, `simple:3`, or `3` for each of `dcs`
 */
export function parseReplicationFactors(
  text: string,
  dcs?: readonly string[],
): Readonly<Record<string, string>> | undefined {
  if (isBareFactor(text)) return dcs && Object.fromEntries(dcs.map((dc) => [dc, text]))
  const [, simple] = /^simple:(.+)$/i.exec(text) ?? []
  if (simple !== undefined) return { replication_factor: simple }
  const parts = text.split(',').map((part) => /^([^=]+)=([^=]+)$/.exec(part.trim()))
  if (parts.some((part) => part === null)) return undefined
  return Object.fromEntries(parts.map((part) => [part?.[1] ?? '', part?.[2] ?? '']))
}

export function formatReplicationError(text: string): string {
  return (
    `${JSON.stringify(text)} is not valid; expected replication factors such as ` +
    'dc1=3,dc2=2 or simple:3.'
  )
}

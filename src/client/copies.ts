/** A replication as people type it, for the command and the dashboard. */

/** The same as the API takes it; undefined where it is none. @param text `dc1=3,dc2=2`, or `simple:3` */
export function copiesIn(text: string): Readonly<Record<string, string>> | undefined {
  const [, simple] = /^simple:(.+)$/i.exec(text) ?? []
  if (simple !== undefined) return { replication_factor: simple }
  const parts = text.split(',').map((part) => /^([^=]+)=([^=]+)$/.exec(part.trim()))
  if (parts.some((part) => part === null)) return undefined
  return Object.fromEntries(parts.map((part) => [part?.[1] ?? '', part?.[2] ?? '']))
}

export function noCopies(text: string): string {
  return (
    `${JSON.stringify(text)} is not valid; expected replication factors such as ` +
    'dc1=3,dc2=2 or simple:3.'
  )
}

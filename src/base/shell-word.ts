/** Quotes a shell argument if necessary. Names may contain spaces, quotes and line breaks. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}

/** Fits suggested commands to the width of the terminal, so that each can still be pasted. */
import { formatTable } from '../../../cli/layout/table.ts'

export type Hint = readonly [args: string, purpose: string]

const INDENT = '  '

/**
 * Defines an alias first if the invocation is too long to repeat in each line.
 * @param invocation how the user called this command
 */
export function layOutHints(hints: readonly Hint[], invocation: string, columns: number): string[] {
  const fits = (lines: readonly string[]): boolean => lines.every((line) => line.length <= columns)
  const formatRows = (name: string): string[] =>
    formatTable(hints).map((row) => `${INDENT}${name} ${row}`)
  if (fits(formatRows(invocation))) return formatRows(invocation)
  const alias = invocation === 'murmur' ? [] : formatAlias(invocation, columns)
  if (fits(formatRows('murmur'))) return [...alias, ...formatRows('murmur')]
  const rows = hints.flatMap(([args, purpose]) => {
    const command = `${INDENT}murmur ${args}`
    const line = `${command}  ${purpose}`
    return fits([line]) ? [line] : [command, `${INDENT.repeat(3)}${purpose}`]
  })
  return [...alias, ...rows]
}

/** Within double quotes, the shell joins a line that ends in a backslash to the next. */
function formatAlias(invocation: string, columns: number): string[] {
  const lines: string[] = []
  let line = `${INDENT}alias murmur="`
  for (const character of invocation) {
    const escaped = character.replace(/["$`\\]/, '\\$&')
    if (line.length + escaped.length >= columns) {
      lines.push(`${line}\\`)
      line = ''
    }
    line += escaped
  }
  return [...lines, `${line}"`]
}

import { shellQuote } from '../../../base/text/shell-quote.ts'

/**
 * Formats a patronictl command for one database, for use in advice. patronictl reads the namespace
 * only from its configuration file, so the default file is suggested only for the default
 * namespace.
 *
 * @param folder the database's key prefix: its namespace (any number of segments), its scope and,
 *   with Citus, its group
 */
export function formatPatronictlCommand(folder: string, subcommand: string): string {
  const parts = folder.split('/').filter((part) => part !== '')
  const isGroup = parts.length > 2 && /^\d+$/.test(parts.at(-1) ?? '')
  const group = isGroup ? ` --group ${parts.pop()}` : ''
  const call = `${subcommand} ${shellQuote(parts.pop() ?? '')}${group}`
  return parts.join('/') === 'service'
    ? `\`patronictl -c /etc/patroni/config.yml ${call}\``
    : `\`patronictl -c FILE ${call}\` (FILE has the settings of this database's Patroni, with its namespace)`
}

import { shellWord } from '../../base/shell-word.js'

/**
 * A call of patronictl for one database, as advice. It takes the namespace from its file alone, so with the usual file it would
 * reach the database of the same name in the usual namespace.
 *
 * @param folder of the database's keys: its namespace, which may have any number of parts, its scope, and with Citus its group
 */
export function patronictl(folder: string, words: string): string {
  const parts = folder.split('/').filter((part) => part !== '')
  const isGroup = parts.length > 2 && /^\d+$/.test(parts.at(-1) ?? '')
  const group = isGroup ? ` --group ${parts.pop()}` : ''
  const call = `${words} ${shellWord(parts.pop() ?? '')}${group}`
  return parts.join('/') === 'service'
    ? `\`patronictl -c /etc/patroni/config.yml ${call}\``
    : `\`patronictl -c FILE ${call}\` (FILE has the settings of this database's Patroni, with its namespace)`
}

/**
 * A call of patronictl, as advice. It takes the namespace from its file alone, so with the usual file it would reach the
 * database of the same name in the usual namespace.
 *
 * @param key any of the database, or its folder
 */
export function patronictl(key: string, words: string): string {
  return key.startsWith('service/')
    ? `\`patronictl -c /etc/patroni/config.yml ${words}\``
    : `\`patronictl -c FILE ${words}\` (FILE has the settings of this database's Patroni, with its namespace)`
}

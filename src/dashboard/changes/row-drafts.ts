/** Drafts for writing and deleting a single row. */
import { questionFor } from '../../client/question.js'
import { lineWith, type Draft } from './draft.js'

export interface DraftedRow {
  readonly keyspace: string
  readonly key: string
}

/**
 * @param held the current value: null if the row does not exist, undefined if no replica responded
 */
export function writeRow(row: DraftedRow, held: string | null | undefined): Draft {
  const none =
    held === null ? 'This creates a new row.' : 'No replica responded, so this may overwrite a row.'
  return {
    title: `Write ${row.key}`,
    says: typeof held === 'string' ? `This overwrites the current value: ${held}` : none,
    fields: [{ name: 'value', label: 'Value', value: '', isLong: true }],
    done: 'Row written.',
    role: 'rows',
    previewed: false,
    request: ({ values: { value = '' } }) => ({
      question: () => questionFor('PUT /v1/kv/:keyspace/:key', { ...row, body: value }),
      command: lineWith('kv put', row.keyspace, row.key, value),
    }),
  }
}

export function deleteRow(row: DraftedRow, held: string): Draft {
  return {
    title: `Delete ${row.key}`,
    says: `This deletes the row from all replicas. Current value: ${held}`,
    done: 'Row deleted.',
    role: 'rows',
    typed: row.key,
    previewed: false,
    request: () => ({
      question: () => questionFor('DELETE /v1/kv/:keyspace/:key', { ...row }),
      command: lineWith('kv delete', row.keyspace, row.key),
    }),
  }
}

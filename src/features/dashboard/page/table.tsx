/** A table that scrolls horizontally if it is too wide for the page. */
import type { ComponentChildren } from 'preact'

/** A title, optionally with a CSS class for its column. A column of buttons has the title ''. */
export type TableColumn = string | readonly [title: string, look: string]

interface TableProps {
  readonly columns: readonly TableColumn[]
  readonly className?: string
  /** The rows. */
  readonly children?: ComponentChildren
  /** `tbody` elements that group rows, used instead of `children`. */
  readonly groups?: ComponentChildren
}

export function Table({ columns, className, children, groups }: TableProps) {
  return (
    <div class="table">
      <table class={className}>
        <thead>
          <tr>
            {columns.map((column) => {
              const [title, columnClass] = typeof column === 'string' ? [column] : column
              return title === '' ? (
                <td key={title} />
              ) : (
                <th key={title} scope="col" class={columnClass}>
                  {title}
                </th>
              )
            })}
          </tr>
        </thead>
        {groups ?? <tbody>{children}</tbody>}
      </table>
    </div>
  )
}

/** The page's worker. It receives a change and a command, and returns the terminal output. */
import { COMMAND, type Order, type Outcome, type Printed } from '../../interactive/change.ts'
import { bound } from './bounds.ts'
import { Misspelt, use } from './sources.ts'

declare function postMessage(outcome: Outcome): void
declare function addEventListener(type: 'message', take: (event: { data: Order }) => void): void

const stop = (why: string): void => postMessage({ kind: 'stopped', why })

addEventListener('message', ({ data: order }) => {
  bound(stop)
  use(order)
  printedBy(order.command).then(postMessage, (thrown: unknown) => {
    const what = thrown instanceof Error ? thrown.message : String(thrown)
    stop(
      thrown instanceof Misspelt
        ? what
        : `The run broke off with "${what}". Compare your lines with the book's change.`,
    )
  })
})

/** The modules are imported only after the change has been applied. */
async function printedBy(command: string): Promise<Printed> {
  const [, lesson, number] = COMMAND.exec(command) ?? []
  if (lesson !== undefined) {
    const { answer } = await import('../answer.ts')
    const call = lesson.split(' ')
    const { text, measures = {} } = answer(call)
    const figure = answer([...call, '--svg', 'page.svg']).figure?.svg ?? ''
    return { kind: 'printed', text, measures, figure }
  }
  const { chapters, shownFor } = await import('../../course/subjects.ts')
  const { reportOf } = await import('../../course/report.ts')
  const chapter = (await chapters()).find((each) => String(each.number) === number)
  if (chapter === undefined) throw new Error(`${command} runs in no page`)
  const { lines } = await reportOf(chapter, [chapter], await shownFor(chapter))
  return { kind: 'printed', text: `${lines.join('\n')}\n`, measures: {}, figure: '' }
}

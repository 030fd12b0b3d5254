/**
 * Fixtures for the book's lint rules: a small valid book, and faults that each rule must detect.
 */
import { appendicesNow } from '../../book/workshop/appendices.js'
import { readBook, type Book } from '../../book/workshop/book.js'
import { bundledFigures } from '../../scripts/interactive.mjs'
import { perform } from '../../book/workshop/commands.js'

const COMMAND = 'node scripts/lesson.mjs moved --keys 200 --svg moved.svg'

const CHAPTER = `# One

## The question

**Predict.** How many? See [two](two.md#here), \`src/a.ts\` and [this](#run-it).

## Run it

\`\`\`console
{{#include outputs/moved.txt}}
\`\`\`

{{#include figures/moved.svg}}

On 10 nodes more than 50 % of the keys move.
<!-- claim: moved --keys 200: remainder > 0.5 -->

\`\`\`ts
{{#include ../../src/a.ts:f}}
\`\`\`

## Try it

<!-- experiment: moved.svg -->

\`\`\`console
$ node scripts/lesson.mjs moved --keys 200 --tokens 1 --svg moved.svg
\`\`\`

**Change it.** Equal slices instead of a remainder: what share moves now?

\`\`\`diff
--- simulations/lessons/moved.ts
-const byRemainder: Placer = (key, nodes) => hash(key) % nodes
+const byRemainder: Placer = (key, nodes) => Math.floor((hash(key) / 2 ** 32) * nodes)
\`\`\`

Run \`node scripts/lesson.mjs moved --keys 200\`. Less than 70 %.
<!-- changed: moved --keys 200: remainder < 0.7 -->

## In production

They [say so](https://example.org/).

- One does [this](https://example.org/one),
  and that.

## Questions

${['A', 'B', 'C'].map((each) => `<details>\n<summary>${each}?</summary>\n\nYes.\n\n</details>\n`).join('\n')}
## What is still missing

More.
`

const PICTURE =
  '<figure class="whole" style="--now: 11">\n{{#include node.svg}}\n<figcaption>A</figcaption>\n</figure>\n'

const real = readBook()

const SOURCE = '/** A file. */\n// ANCHOR: f\nfunction f() {\n  return 1\n}\n// ANCHOR_END: f\n'

/** Builds a book that passes all rules, with freshly recorded outputs. */
export async function soundBook(): Promise<Book> {
  const { text, figure } = await perform(COMMAND)
  const appendices = [...appendicesNow()]
  const entries = ['[One](01-one.md)', '[Two](two.md)', '[Settings](appendix/settings.md)']
  const summary = `# Summary\n\n${[...entries, '[Commands](appendix/commands.md)'].map((each) => `- ${each}`).join('\n')}\n`
  return {
    pages: new Map([
      ['SUMMARY.md', summary],
      ['01-one.md', CHAPTER],
      ['two.md', '# Two\n\n## Here\n\nWords.\n'],
      ...appendices,
    ]),
    parts: new Map([
      ['outputs/moved.txt', `$ ${COMMAND}\n${text}`],
      ['figures/moved.svg', figure?.svg ?? ''],
      ...(await bundledFigures()),
    ]),
    file: (path) => {
      if (path === 'src/a.ts') return SOURCE
      if (path.startsWith('simulations/')) return real.file(path)
      return /^src\/\w+\/?/.test(path) ? '' : undefined
    },
  }
}

export interface Planted {
  readonly rule: string
  readonly fault: string
  readonly plant: (book: Book) => Book
  readonly says: RegExp
}

/** Returns a mutation that replaces text in one page, and throws if nothing matches. */
function reworded(from: string | RegExp, to: string, page = '01-one.md') {
  return (book: Book): Book => {
    const text = book.pages.get(page) ?? ''
    const changed = text.replace(from, () => to)
    if (changed === text) throw new Error(`nothing to replace: ${String(from)}`)
    return { ...book, pages: new Map(book.pages).set(page, changed) }
  }
}

function withPage(path: string, text: string) {
  return (book: Book): Book => ({ ...book, pages: new Map(book.pages).set(path, text) })
}

function withPart(path: string, text: string) {
  return (book: Book): Book => ({ ...book, parts: new Map(book.parts).set(path, text) })
}

function repainted(from: string, to: string, path: string) {
  return (book: Book): Book =>
    withPart(
      path,
      (book.parts.get(path) ?? '').replace(from, () => to),
    )(book)
}

const SUMMARY = 'SUMMARY.md and the pages match'
const SHAPE = 'every chapter of Part I has the shape of a chapter'
const PACE = 'every chapter that the reader writes has a time, a figure from a run and short steps'
const WHOLE = 'every chapter that the reader writes marks its part in the picture of the node'
const LINK = 'every link and fragment resolves'
const INCLUDE = 'every include names an anchor that is whole, once there and not empty'
const RECORDED = 'outputs and figures are what their commands make now'
const CHANGED = 'every change to a toy can be made, and does what its page says'
const PLAYED = 'figures to play with are bundled from what they are now'
const TRIED = 'every experiment changes a figure that its page shows'
const CLAIM = 'claims hold, and their numbers stand in the paragraph before them'

const faults: readonly [rule: string, fault: string, Planted['plant'], says: RegExp][] = [
  [
    SUMMARY,
    'a page that is not listed',
    reworded('- [Two](two.md)\n', '', 'SUMMARY.md'),
    /two\.md is not in/,
  ],
  [
    SUMMARY,
    'an entry without a page',
    reworded('two.md', 'three.md', 'SUMMARY.md'),
    /no page three\.md/,
  ],
  [SUMMARY, 'another title', reworded('[Two]', '[Tow]', 'SUMMARY.md'), /called "Two", and "Tow"/],
  [
    SUMMARY,
    'an entry twice',
    reworded('- [Two](two.md)', '- [Two](two.md)\n- [Two](two.md)', 'SUMMARY.md'),
    /twice/,
  ],
  [SHAPE, 'a section left out', reworded('## Questions\n', ''), /no section "Questions"/],
  [
    SHAPE,
    'too few answers',
    reworded('<summary>A?</summary>', '<summary>\nA?</summary>'),
    /2 questions/,
  ],
  [SHAPE, 'no experiment', reworded('<!-- experiment: moved.svg -->', ''), /nothing to try/],
  [SHAPE, 'no figure', reworded('{{#include figures/moved.svg}}', ''), /no figure/],
  [SHAPE, 'no prediction', reworded('**Predict.**', 'Predict.'), /no prediction/],
  [SHAPE, 'nothing to change', reworded('**Change it.**', 'Change it.'), /nothing to change/],
  [WHOLE, 'a chapter without it', withPage('12-a.md', '# A\n'), /12-a\.md: no picture/],
  [WHOLE, 'the part of another chapter', withPage('12-a.md', PICTURE), /chapter 11 is marked/],
  [WHOLE, 'a part that is not drawn', withPage('11-a.md', PICTURE), /has no part of this chapter/],
  [PACE, 'no time', withPage('11-a.md', PICTURE), /how long it takes/],
  [PACE, 'no figure', withPage('11.1-a.md', PICTURE), /11\.1-a\.md: no figure/],
  [
    PACE,
    'a long step',
    withPage('11-a.md', '1. One. Two.\n   Three? Four.\n'),
    /:1 a step of more/,
  ],
  [CHANGED, 'a figure that is false', reworded('< 0.7 -->', '> 0.7 -->'), /is 0\.\d+, not > 0\.7/],
  [CHANGED, 'a line that is gone', reworded('-const byRem', '-let byRem'), /stands 0 times/],
  [CHANGED, 'a file that is gone', reworded('--- simulations', '--- simulation'), /names no file/],
  [CHANGED, 'no command', reworded('Run `node scripts', 'Run `node'), /without a command/],
  [
    CHANGED,
    'a check that holds',
    reworded(/<!-- changed.*-->/, '<!-- fails: 2 -->'),
    /are none, not 2/,
  ],
  [CHANGED, 'no figure', reworded(/<!-- changed.*-->/, ''), /without a figure/],
  [
    LINK,
    'a page that is not there',
    reworded('two.md#here', 'tow.md'),
    /01-one\.md:5 tow\.md leads nowhere/,
  ],
  [LINK, 'a heading that is not there', reworded('#here', '#there'), /no such heading/],
  [
    LINK,
    'a heading of its own that is not there',
    reworded('(#run-it)', '(#run)'),
    /#run: no such/,
  ],
  [
    LINK,
    'half an address',
    reworded('https://example.org/', 'https://example'),
    /no complete link/,
  ],
  [
    'every file that is named exists',
    'a file that is gone',
    reworded('`src/a.ts`', '`test/gone.ts`'),
    /gone/,
  ],
  [
    'every chapter on other systems names its sources',
    'none',
    reworded(/\[(say so|this)\]\(https:\/\/example.org\/(one)?\)/g, 'so'),
    /no source is linked/,
  ],
  [
    'every chapter on other systems names its sources',
    'one that says something without a source',
    reworded('[this](https://example.org/one)', 'this'),
    /no source: One does this/,
  ],
  [INCLUDE, 'an anchor that is not there', reworded('a.ts:f}}', 'a.ts:g}}'), /no anchor g/],
  [INCLUDE, 'a range of lines', reworded('a.ts:f}}', 'a.ts:1:3}}'), /name one anchor/],
  [INCLUDE, 'a whole file of source', reworded('a.ts:f}}', 'a.ts}}'), /name one anchor/],
  [INCLUDE, 'a file that is not there', reworded('src/a.ts:f', 'test/a.ts:f'), /no such file/],
  [
    INCLUDE,
    'an output that is not there',
    reworded('outputs/moved', 'outputs/gone'),
    /nothing is there/,
  ],
  [
    INCLUDE,
    'a playground',
    reworded('#include ../../src', '#playground ../../src'),
    /not used here/,
  ],
  [
    'TypeScript is shown by an include and nothing else',
    'code that was pasted',
    reworded('{{#include ../../src/a.ts:f}}', 'function f() {}'),
    /not included/,
  ],
  [
    'a shown command is recorded or an experiment',
    'a command without its output',
    reworded('{{#include outputs/moved.txt}}', '$ murmur version'),
    /nobody runs/,
  ],
  [
    RECORDED,
    'another output',
    repainted('remainder', 'reminder', 'outputs/moved.txt'),
    /outputs\/moved\.txt:\d+ is not/,
  ],
  [
    RECORDED,
    'another figure',
    repainted('M', 'N', 'figures/moved.svg'),
    /figures\/moved\.svg:\d+ is not/,
  ],
  [
    RECORDED,
    'a figure that nothing makes',
    withPart('figures/old.svg', '<svg/>'),
    /old\.svg: no command makes it/,
  ],
  [
    RECORDED,
    'a figure that is not shown',
    reworded('{{#include figures/moved.svg}}', ''),
    /no page shows it/,
  ],
  [
    PLAYED,
    'a script that is old',
    repainted('phi', 'psi', 'interactive/phi-figure.js'),
    /phi-figure\.js is not/,
  ],
  [PLAYED, 'a script without a source', withPart('interactive/old.js', ''), /old\.js: no source/],
  [TRIED, 'one without effect', reworded('--tokens 1 ', ''), /leaves moved\.svg as it is/],
  [
    TRIED,
    'one that draws another figure',
    reworded('--tokens 1 --svg moved', '--tokens 1 --svg x'),
    /does not draw/,
  ],
  [
    TRIED,
    'one whose figure is elsewhere',
    reworded('{{#include figures/moved.svg}}', ''),
    /not shown here/,
  ],
  [
    CLAIM,
    'a claim that is false',
    reworded('remainder > 0.5', 'remainder < 0.5'),
    /remainder is 0\.\d+, not < 0\.5/,
  ],
  [CLAIM, 'a number that is not said', reworded('50 %', 'half'), /does not say 0\.5/],
  [CLAIM, 'a measure that there is not', reworded('remainder >', 'rest >'), /measures no rest/],
  [
    CLAIM,
    'one that cannot be read',
    reworded('remainder > 0.5', 'remainder about 0.5'),
    /cannot be read/,
  ],
  [
    'the generated appendices are fresh',
    'one written by hand',
    reworded('murmur status', 'murmur state', 'appendix/commands.md'),
    /not what is made now/,
  ],
]

export const planted: readonly Planted[] = faults.map(([rule, fault, plant, says]) => ({
  rule,
  fault,
  plant,
  says,
}))

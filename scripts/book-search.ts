/**
 * Takes the labels of figures out of the built book's search index. mdBook indexes them as prose, so
 * the diagram of the node would make every chapter match the name of every module.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'

/**
 * Indexes the edited sections with the library that the book's search box uses, and returns the whole
 * search. An update of mdBook's own index leaves some of the old words in it.
 */
const EDIT_INDEX = `
  const index = elasticlunr()
  for (const field of search.index.fields) index.addField(field)
  search.doc_urls.forEach((url, id) => {
    const section = search.index.documentStore.docs[id]
    index.addDoc({ ...section, body: edit(url, section.body) })
  })
  JSON.stringify({ ...search, index })`

const ENTITIES: Record<string, string> = { '&amp;': '&', '&lt;': '<', '&gt;': '>', '&quot;': '"' }

/** @param folder the built book */
export function unindexFigures(folder: string) {
  const [library = '', index = ''] = ['elasticlunr', 'searchindex'].map((prefix) =>
    join(folder, String(readdirSync(folder).find((name) => name.startsWith(prefix)))),
  )
  const figuresByPage = new Map<string, RegExp[]>()

  function edit(url: string, body: string) {
    const [page = ''] = url.split('#')
    const figures = figuresByPage.get(page) ?? listFigures(readFileSync(join(folder, page), 'utf8'))
    figuresByPage.set(page, figures)
    return figures.reduce((text, figure) => text.replace(figure, ''), body)
  }

  const scripts = [library, index].map((path) => readFileSync(path, 'utf8'))
  const source = ['var window = this, search = {}', ...scripts, EDIT_INDEX].join(';\n')
  const search = JSON.stringify(runInNewContext(source, { edit }))
  writeFileSync(index, `window.search = Object.assign(window.search, JSON.parse(${search}));`)
}

/** @returns for each figure, a pattern that matches all its words in a row */
function listFigures(html: string): RegExp[] {
  return [...html.matchAll(/<svg [^>]*class="figure[^]*?<\/svg>/g)].map(([svg]) => {
    const text = svg.replace(/<style>[^]*?<\/style>|<[^>]*>/g, ' ')
    const words = text.replace(/&\w+;/g, (entity) => ENTITIES[entity] ?? entity).match(/\S+/g) ?? []
    return new RegExp(words.map((word) => word.replace(/[$(-+.?[-^{-}]/g, '\\$&')).join('\\s*'))
  })
}

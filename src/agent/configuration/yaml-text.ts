/**
 * YAML and JSON that people write, within bounds that no such file comes near: a parser takes memory and
 * stack by what the text says, and a hundred thousand brackets would end the process.
 */
import { Lexer, parseDocument, Parser, type Document } from 'yaml'
import { DEEPEST, isTooDeep, TOO_DEEP } from '../../base/json.js'
import { errorText } from '../../base/thrown.js'

/** Most places that aliases may stand for: nobody repeats more by hand. */
const ALIASES = 100

/**
 * @param options `failsafe` takes all values for text, as they were written
 * @throws {TypeError} where it is nested too deeply; what else is wrong stands in its `errors`
 */
export function documentOf(text: string, options: { schema?: 'failsafe' } = {}): Document {
  const parser = new Parser()
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme))
    // The parser's stack holds the document itself and the token being read, beside the open brackets.
    if (parser.stack.length > DEEPEST + 2) throw new TypeError(TOO_DEEP)
  }
  return parseDocument(text, options)
}

/** @throws {TypeError} where its aliases stand for too much, or for what they are part of */
export function valueOf(document: Document): unknown {
  try {
    const value: unknown = document.toJS({ maxAliasCount: ALIASES })
    if (isTooDeep(value)) throw new TypeError(TOO_DEEP)
    return value
  } catch (error) {
    // A few lines of aliases of aliases stand for gigabytes.
    if (!errorText(error).startsWith('Excessive alias')) throw error
    throw new TypeError(
      `the YAML aliases expand to more than ${ALIASES} values; replace them with literal values`,
    )
  }
}

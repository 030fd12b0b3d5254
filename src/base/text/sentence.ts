/** Appends a period unless the text already ends a sentence, as in `did you mean autoReplace?`. */
export function toSentence(text: string): string {
  return /[.?!]$/.test(text) ? text : `${text}.`
}

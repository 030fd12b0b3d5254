/**
 * Completion scripts for bash and zsh. They pass each word of the unfinished command line on
 * verbatim, and never evaluate `$(...)` or redirections in it.
 */

const BASH_SCRIPT = `# bash completion for murmur
__murmur_complete() {
    local cur prev words cword typed kept line value
    # Rejoin the words that readline has split at = or :.
    if declare -F _get_comp_words_by_ref >/dev/null; then
        _get_comp_words_by_ref -n "=:" cur prev words cword
    else
        words=() cword=-1 prev=
        for cur in "\${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
            [[ $cur == [=:] || $prev == [=:] ]] || cword=$((cword + 1))
            words[cword]+=$cur prev=$cur
        done
        cur=\${words[cword]}
    fi
    # The part of the current word that readline will replace.
    typed=\${COMP_WORDS[COMP_CWORD]}
    [[ $typed == [=:] ]] && typed=
    # The part before it, which readline keeps.
    kept=\${cur%"$typed"}
    COMPREPLY=()
    while IFS= read -r line; do
        value=\${line%%$'\\t'*}
        value=\${value#"$kept"}
        [[ -n $value && $value != :* && $value == "$typed"* ]] && COMPREPLY+=("$value")
    done <<<"$(murmur complete -- "\${words[@]:1:cword}" 2>/dev/null)"
}
complete -o default -F __murmur_complete murmur
`

const ZSH_SCRIPT = `#compdef murmur
# zsh completion for murmur
_murmur() {
    local -a found
    local line tab=$'\\t'
    for line in "\${(@f)$(murmur complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}"; do
        [[ -z $line || $line == :* ]] && continue
        line=\${line//:/\\\\:}
        found+=("\${line/$tab/:}")
    done
    compset -P '*='
    if (( \${#found} )); then
        _describe murmur found
    else
        _files
    fi
}
# Run the function if zsh autoloaded this file from fpath. Otherwise register it.
if [[ \${funcstack[1]} == _murmur ]]; then
    _murmur "$@"
else
    compdef _murmur murmur
fi
`

/** The scripts by shell name. The completion library generates those for other shells. */
export const COMPLETION_SCRIPTS: ReadonlyMap<string, string> = new Map([
  ['bash', BASH_SCRIPT],
  ['zsh', ZSH_SCRIPT],
])

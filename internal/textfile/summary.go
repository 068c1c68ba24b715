package textfile

import (
	"strings"
	"unicode"
)

// The labels that people and spreadsheets give to summary rows, in lower case.
var (
	// totalWords also count as the first or last word of a label: "Grand Total", "Total général".
	totalWords = wordSet(`total totals subtotal subtotals sub-total grandtotal grand-total
		summe gesamt gesamtsumme zwischensumme ergebnis gesamtergebnis teilergebnis
		totaux sous-total totales totale totali subtotale totais totaal subtotaal eindtotaal
		totalt totalsumma delsumma totalsum yhteensä razem ogółem celkem összesen végösszeg toplam
		итого итог всего разом всього σύνολο
		合計 総計 小計 集計 合计 总计 小计 汇总 總計 합계 총계 소계 총합계`)
	// summaryWords count only as a whole label, because they are also parts of names.
	summaryWords = wordSet(`sum sums summary overall count average avg σ ∑
		insgesamt anzahl mittelwert durchschnitt somme moyenne suma promedio somma soma som summa
		ialt součet spolu jumlah сумма 計 平均 평균`)
)

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

// IsSummaryLabel reports whether text reads like the label of a summary row, such as "Total:",
// "Sum (3)", "Sum of calls" or "Europe Subtotal".
func IsSummaryLabel(text string) bool {
	text = strings.ToLower(text)
	if !strings.ContainsFunc(text, unicode.IsSpace) { // so "total:eu" and "total.com" are keys
		word := strings.Trim(text, labelPunctuation)
		return totalWords[word] || summaryWords[word]
	}
	var words []string
	for word := range strings.FieldsSeq(text) {
		if word = strings.Trim(word, labelPunctuation); strings.ContainsFunc(word, unicode.IsLetter) {
			words = append(words, word)
		}
	}
	if len(words) == 0 {
		return false
	}
	return totalWords[words[0]] || totalWords[words[len(words)-1]] ||
		summaryWords[words[0]] && (len(words) == 1 || words[1] == "of")
}

// labelPunctuation may surround the words of a label.
const labelPunctuation = ":：.*=-()[]"

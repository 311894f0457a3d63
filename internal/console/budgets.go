package console

import (
	"fmt"

	"ottla/internal/budgets"
)

func (v *visit) budgets() {
	all, err := v.Node.Budgets(v.user)
	t := newTableData("BUDGET", "STATUS", "#USED", "#LIMIT", "#FULL", "SET BY", "WHAT")
	for _, b := range all {
		row := b.Row()
		limit, full := amountCell(row, b.Limit), cell{Text: fmt.Sprintf("%.0f %%", 100*b.Ratio()), value: b.Ratio()}
		if b.Unlimited() {
			limit, full = emptyCell, emptyCell
		}
		t.add(textCell(row.Name), stateCell(string(b.State)), amountCell(row, b.Used), limit, full, textCell(b.Key()), textCell(row.What))
	}
	v.add("Budgets", err, v.table(t))
}

func amountCell(of budgets.Row, n int64) cell {
	if of.Unit == budgets.Bytes {
		return sizeCell(n)
	}
	return numberCell(n)
}

package health

// The findings of package budgets.
var (
	BudgetNearlyFull = Define(OfNode, "budget_nearly_full",
		"A [budget](limits.md) of the node is used to 80 % or more.",
		"Stop its largest user, or raise its limit. The finding names both.")
	BudgetExhausted = Define(OfNode, "budget_exhausted",
		"Within the last minute, the node has refused clients at the limit of a [budget](limits.md).",
		"Stop its largest user, or raise its limit. The finding names both.")
)

package bad

func  same(count int) int {
	count = count
	return count
}

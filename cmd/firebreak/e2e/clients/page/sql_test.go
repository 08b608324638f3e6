//go:build integration

package page

// mergesSQL follows a saved link, which answers for each region, and then merges its answer.
func (b *browser) mergesSQL(url string) {
	b.visit(url+"/sql?q=SELECT+count(*)+FROM+fleet_workers", "2 rows in")
	var address string
	b.eval(`{
		const answer = document.getElementById('merged');
		answer.value = 'true';
		answer.dispatchEvent(new Event('change'));
		location.href
	}`, &address)
	b.shows("1 row in")
	b.visit(url+"/sql", "the rows of all regions")
	b.visit(address, "1 row in")
}

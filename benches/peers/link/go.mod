module flotilla/benches/link

go 1.27

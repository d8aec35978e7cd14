package rest

func (a *API) addFailures() {}

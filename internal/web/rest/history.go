package rest

func (a *API) addHistory() {}

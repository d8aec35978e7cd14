package rest

func (a *API) addHosts() {}

package rest

func (a *API) addLimits() {}
